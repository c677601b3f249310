package main

// Environment variables that replace flags.
const (
	envRedis    = "REDLATCH_REDIS"
	envPassword = "REDLATCH_PASSWORD"
	envConfig   = "REDLATCH_CONFIG"
)
