package cli

// Environment variables that replace flags.
const (
	EnvRedis    = "REDLATCH_REDIS"
	EnvPassword = "REDLATCH_PASSWORD"
	EnvConfig   = "REDLATCH_CONFIG"
)
