package reply

import "strings"

// MessagesRule returns the part of an ACL rule that lets a user publish and subscribe on a channel.
// For one of Redisson's channels, the rule covers them all, because each lock and each waiter of a
// fair lock has its own channel.
func MessagesRule(channel string, sharded bool) string {
	if strings.HasPrefix(channel, "redisson_") {
		channel = "redisson_*"
	}
	if sharded {
		return "&" + channel + " +spublish +ssubscribe +sunsubscribe +ping"
	}
	return "&" + channel + " +publish +subscribe +unsubscribe +ping"
}
