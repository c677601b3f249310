package locks

import (
	"regexp"
	"strings"

	"github.com/redlatch/redlatch/internal/reply"
)

// OtherProtocol is the advice for a lock that another Java library stores as a string.
const OtherProtocol = "That is another protocol, which is not compatible with Redlatch or Redisson. Move all users of this lock to Redisson's getLock first."

// SpringIntegration is the display name of Spring Integration's lock, which stores a UUID in a
// string key.
const SpringIntegration = "Spring Integration's RedisLockRegistry"

var aUUID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// ProtocolOf returns the name of the Java library that stores its locks as strings like value. It
// returns "" if value and ttl match no known library.
func ProtocolOf(value string, ttl Millis) string {
	switch {
	case strings.HasPrefix(value, "ADDED:") && strings.Contains(value, "@"):
		return "ShedLock"
	case aUUID.MatchString(value) && ttl > 0:
		return SpringIntegration
	default:
		return ""
	}
}

// redsync and redislock both store 16 random bytes in base64. redislock appends the caller's
// metadata.
var (
	ofRedsync   = regexp.MustCompile(`^[A-Za-z0-9+/]{21}[AQgw]==$`)
	ofRedislock = regexp.MustCompile(`^[\w-]{21}[AQgw]`)
)

// stringLockOf returns "redsync" or "redislock" if value looks like a lock of that Go library.
// Otherwise it returns "".
func stringLockOf(value string, ttl Millis) string {
	switch {
	case ttl <= 0:
		return ""
	case ofRedsync.MatchString(value):
		return "redsync"
	case ofRedislock.MatchString(value):
		return "redislock"
	default:
		return ""
	}
}

// stringLockHint returns the hint for a string key with a TTL, which may be another library's lock.
func stringLockHint(d *Details) Hint {
	what := "The key is not a lock created by Redisson: it is a string. It may be other data, or a redsync or redislock lock with a custom value."
	if d.StringLock != "" {
		what = "The key is a string in the format that " + d.StringLock + " uses for a held lock."
	}
	return hintf("%s It expires in %s, unless it is extended. Plain locks with WaitForStringLocks wait for it; "+
		"other Redlatch or Redisson clients get an error. The CLI does not free it.", what, Short(d.TTL))
}

// BeginningOf returns the first 100 bytes of a string key, because the whole value can be very
// long. If the server refuses GETRANGE, it returns the whole value. It returns "" if the read
// fails.
func BeginningOf(key string, ask func(Query) error) (value string) {
	if err := ask(IfAny(&value, AsText, "GETRANGE", key, "0", "99")); reply.FromError(err).CommandRefused() {
		_ = ask(IfAny(&value, AsText, "GET", key)) // the documented ACL allows GET, but not GETRANGE
	}
	return value
}
