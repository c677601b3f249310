package config

import (
	"log/slog"
	"time"
)

// Credentials are a log-in that Config.Credentials returns. String, GoString and LogValue do not
// show the password. Package encoding/json does, also for a logged struct that has Credentials.
type Credentials struct {
	// Username is the user. Empty means the one in Config, or if that is empty too, the default
	// user of Redis.
	Username string
	// Password is the password or token. Empty means the one in Config.
	Password string
	// Expires is when the server closes connections that logged in with these credentials. The
	// client asks for new ones before that, after three quarters of the time, and logs in again on
	// the connections that it has. Zero means that they last: new ones are needed for new
	// connections only.
	Expires time.Time
}

// String returns the user and [redacted].
func (c Credentials) String() string { return c.Username + ":" + redacted(c.Password) }

// GoString returns the same as String.
func (c Credentials) GoString() string { return c.String() }

// LogValue returns the user, [redacted] and the expiry.
func (c Credentials) LogValue() slog.Value {
	return slog.GroupValue(slog.String("username", c.Username), slog.String("password", redacted(c.Password)), slog.Time("expires", c.Expires))
}

// CredentialsContext says what a log-in is for.
type CredentialsContext struct {
	// Address is the server's host:port, as the client dials it, or the path of its socket.
	Address string
	// Sentinel says that the server is a sentinel. Empty Credentials mean SentinelUsername and
	// SentinelPassword then.
	Sentinel bool
}
