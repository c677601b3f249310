package overload_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// blocker returns a lock whose hold keeps out the waiters of a kind.
func blocker(kind string, c *redlatch.Client) redlatch.Locker {
	switch kind {
	case "read":
		return rwlock.New(c, "job").Write()
	case "permit":
		return semaphore.NewExpirable(c, "job", semaphore.Total(1))
	default:
		return kinds()[kind](c, "job")
	}
}

func TestWaitDoesNotEndOnOldNews(t *testing.T) {
	t.Parallel()
	for kind, lock := range kinds() {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(2)
			s.relay.OnMessage(func(redistest.Message) bool { return false })
			waiting, waiters := lock(s.clients[1], "job"), 1
			switch kind {
			case "permit":
				waiting = blocker(kind, s.clients[1])
			case "read":
				waiters = 5
			}
			for range 3 {
				hold := fixture.Take(t, blocker(kind, s.clients[0]))
				var calls []*fixture.Call
				for range waiters {
					calls = append(calls, fixture.Start(t, waiting, redlatch.WithWait(5*sec)))
				}
				time.Sleep(2 * sec)
				fixture.Release(t, hold)
				for _, call := range calls {
					fixture.Release(t, call.Succeeds())
				}
			}
		})
	}
}

func TestCrowdThatGivesUpMakesOneDeadlinePoll(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "read"} {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(2)
			hold := fixture.Take(t, blocker(kind, s.clients[0]))
			var calls []*fixture.Call
			for range 50 {
				calls = append(calls, fixture.Start(t, kinds()[kind](s.clients[1], "job"), redlatch.WithWait(5*sec)))
			}
			time.Sleep(4 * sec)
			s.scripts.Store(0)
			time.Sleep(sec - ms)
			assert.Equal(t, int64(1), s.scripts.Load())
			for _, call := range calls {
				require.ErrorIs(t, call.Fails(), redlatch.ErrNotAcquired)
			}
			fixture.Release(t, hold)
		})
	}
}
