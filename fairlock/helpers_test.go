package fairlock_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	name     = "order:1001"
	queue    = "redisson_lock_queue:{order:1001}"
	timeouts = "redisson_lock_timeout:{order:1001}"
	alive    = "redisson_lock_alive:{order:1001}"
	channel  = "redisson_lock__channel:{order:1001}"
)

// enqueue starts a call and returns when it is the n-th in the queue.
func enqueue(t *testing.T, s *redistest.Server, n int, l *fairlock.Lock, opts ...redlatch.AcquireOption) *fixture.Call {
	t.Helper()
	c := fixture.Start(t, l, opts...)
	fixture.Until(t, func() bool { return len(queued(t, s)) == n })
	return c
}

// queued are the fields of the queue, in order.
func queued(t *testing.T, s *redistest.Server) []string {
	t.Helper()
	return s.Do(t, "LRANGE", queue, "0", "-1").Texts()
}

// clock is the server's time.
func clock(t *testing.T, s *redistest.Server) time.Time {
	t.Helper()
	parts := s.Do(t, "TIME").List()
	return time.Unix(parts[0].Int(), parts[1].Int()*int64(time.Microsecond))
}

// plant puts the waiter of a crashed process into the queue, which is dropped at that time of the
// server.
func plant(t *testing.T, s *redistest.Server, field string, until time.Time) {
	t.Helper()
	s.Do(t, "RPUSH", queue, field)
	s.Do(t, "ZADD", timeouts, strconv.FormatInt(until.UnixMilli(), 10), field)
}

// strangers are owners of crashed processes.
var strangers = []string{
	"7d444840-9dc0-11d1-b245-5ffdce74fad2:1", "7d444840-9dc0-11d1-b245-5ffdce74fad2:2", "7d444840-9dc0-11d1-b245-5ffdce74fad2:3",
}
