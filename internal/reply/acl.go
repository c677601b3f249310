package reply

import "strings"

// PubSubACLRule returns the part of an ACL rule that lets a user publish and subscribe on a
// channel. For a Redisson channel, the rule covers all Redisson channels, because each lock and
// each waiter of a fair lock has its own.
func PubSubACLRule(channel string, sharded bool) string {
	if strings.HasPrefix(channel, "redisson_") {
		channel = "redisson_*"
	}
	if sharded {
		return "&" + channel + " +spublish +ssubscribe +sunsubscribe +ping"
	}
	return "&" + channel + " +publish +subscribe +unsubscribe +ping"
}
