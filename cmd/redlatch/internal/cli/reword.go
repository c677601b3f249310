package cli

import "strings"

// This file has every phrase of the library's messages that the CLI matches exactly. A test fails
// if the library no longer contains one of them.

// IgnoredUserWarning begins the warning about a Java file that has a user name but no password.
const IgnoredUserWarning = "is missing, so the user name is ignored"

// TicketAdvice is what to do about an argument that is not a ticket.
const TicketAdvice = `pass the output of "redlatch acquire", or free a lock by its name with "redlatch unlock"`

// messagePhrases pairs the library's advice about Go code with advice about flags.
var messagePhrases = []string{
	"use config.Cluster", "add --cluster, or use clusterServersConfig in the --config file",
	"use config.Sentinel", "add --sentinel NAME",
	"use config.Single for it, or config.Sentinel for its sentinels", "omit --cluster, or specify its sentinels with --sentinel",
	"set Password, and Username if it has several users", "use --password-file or $" + EnvPassword + ", and --username if it has several users",
	"check Username and Password", "check --username and --password-file or $" + EnvPassword + ", or the credentials in --redis or --config",
	"check SentinelUsername and SentinelPassword", "check the user and the password in --redis or --config",
	"check TLS.RootCAs", "pass the CA certificate with --tls-ca",
	"check TLS.Certificates", "use --tls-cert and --tls-key",
	"use codec.UUIDBefore42 or UUIDSince42", "use --key-type uuid-before-4.2 or uuid-since-4.2",
	"use the same kind", "select the same kind with --kind",
	"check Database", "check --database, or the database in --redis or --config",
	"set TLS.ServerName to one of these", "pass one of these with --tls-server-name",
	"with SyncedSlavesOff", "with --synced-slaves-off",
	"with Config.AllowEviction", "with --allow-eviction",
	"RestartDelay prevents it", "--restart-delay prevents it",
	"RestartDelay needs", "--restart-delay needs",
	"do not set RestartDelay", "do not set --restart-delay",
	"; for a redsync or redislock lock, see Config.WaitForStringLocks", "; it may also be a redsync or redislock lock",
	"if the key is another library's lock, see Config.WaitForStringLocks", "the key may be another library's lock",
	"pass the ticket returned by Detach", TicketAdvice,
}

// allowedPhrases has the same kind of pairs for config.FieldError.Allowed.
var allowedPhrases = []string{
	"Username and Password", "--username and --password-file",
	"Password, Credentials or the address", "--password-file or the address",
	"rediss stands for ssl=True", "rediss stands for ssl=True, and rediss://host:port with --password-file works too",
}

var (
	fieldsToFlags  = strings.NewReplacer(messagePhrases...)
	allowedToFlags = strings.NewReplacer(allowedPhrases...)
)

// Reword adapts a message of the library to the CLI: it drops the prefix "redlatch: ", and names
// flags in place of configuration fields.
func Reword(text string) string {
	return fieldsToFlags.Replace(strings.TrimPrefix(text, "redlatch: "))
}

// RewordAllowed names flags in place of configuration fields in config.FieldError.Allowed.
func RewordAllowed(text string) string { return allowedToFlags.Replace(text) }
