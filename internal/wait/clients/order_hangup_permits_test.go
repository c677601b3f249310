package clients_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/semaphore"
)

// At a semaphore, the callers that hang up are holders, and not waiters.

func permitsOf(c *redlatch.Client, total int) redlatch.Locker {
	return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(total))
}

const (
	apiPermits  = 10
	apiCapacity = apiPermits / 0.3 // calls a second
)

// apiCalls is a timetable of handlers that work for 150 to 450 ms, and hang up after a second.
func apiCalls(from time.Duration, load float64, end time.Duration) []*arrival {
	calls := atRandom(handler(from, time.Second), load*apiCapacity, end)
	for i, c := range calls {
		c.work = time.Duration(150+i*31%100*3) * msec
	}
	return calls
}

// In order of arrival, under a fifth of the capacity finishes.
func TestHotSemaphoreServesCallersThatHangUp(t *testing.T) {
	const load = 2.5
	for _, pods := range size.Sampled([]int{1, 3}, []int{3}) {
		nearRedis(t, fmt.Sprint(pods, " pods"), func(s *stage) {
			client, readLog := s.logging(config.ShedAuto)
			clients := []*redlatch.Client{client, s.client, s.other}[:pods]
			for _, at := range size.SampleOf([]time.Duration{time.Second, 12 * time.Second, 23 * time.Second}) {
				var all sync.WaitGroup
				var late []*arrival
				for i, client := range clients {
					calls := apiCalls(at+time.Duration(i)*msec, load/float64(pods), at+9*time.Second)
					late = append(late, calls[len(calls)/3:]...)
					all.Go(func() { s.serve(permitsOf(client, apiPermits), calls...) })
				}
				all.Wait()
				s.requireFinished(60/load, late)
			}
			require.Regexp(s, hotWarning+".*WithWait", readLog())
		})
	}
}

func TestPatientCallersFinishAtAHotSemaphore(t *testing.T) {
	for _, p := range size.SampleOf([]patience{{cancel: 3 * time.Second}, {wait: 1500 * msec}}) {
		nearRedis(t, fmt.Sprint(p.wait, ",", p.cancel), func(s *stage) {
			patient := atRandom(arrival{at: 3 * time.Second, patience: p, work: 300 * msec}, 3, 10*time.Second)
			s.serve(permitsOf(s.client, apiPermits), append(apiCalls(msec, 2.5, 12*time.Second), patient...)...)
			s.requireFinished(95, patient)
		})
	}
}

func TestHotSemaphoreKeepsItsOrderWithShedNever(t *testing.T) {
	nearRedis(t, "permits", func(s *stage) {
		client, readLog := s.logging(config.ShedNever)
		served := s.serve(permitsOf(client, apiPermits), apiCalls(msec, 2.5, 8*time.Second)...)
		for _, c := range served { // A grant can invite several waiters at once, so near calls can swap.
			passed := slices.ContainsFunc(served, func(later *arrival) bool { return later.at > c.at+100*msec && later.got < c.got })
			require.False(s, passed, "the call at %v", c.at)
		}
		require.Regexp(s, hotWarning+".*WithWait", readLog())
	})
}

// Each call waits for about 0.9 s, and would time out if later calls went first. Nobody hangs up:
// the program only stops the helpers of its work before it unlocks.
func TestOwnCancellationBeforeUnlockIsNoHangUp(t *testing.T) {
	nearRedis(t, "permits", func(s *stage) {
		client, readLog := s.logging(config.ShedAuto)
		export := func(request context.Context, _ ...redlatch.AcquireOption) error {
			ctx, cancel := context.WithCancel(request)
			defer cancel()
			began := time.Now()
			hold, err := permitsOf(client, 4).Lock(ctx)
			if err != nil {
				return err
			}
			assert.Less(s, time.Since(began), 1100*msec)
			time.Sleep(100 * msec)
			cancel()
			return hold.Unlock(s.Context())
		}
		var pool sync.WaitGroup
		for i := range 40 {
			pool.Go(func() {
				for time.Sleep(time.Duration(i) * 25 * msec); time.Since(s.began) < 10*time.Second; {
					assert.NoError(s, patience{cancel: 1500 * msec}.call(export))
				}
			})
		}
		pool.Wait()
		require.Empty(s, readLog())
	})
}
