package multilock_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestBusyMemberIsNoOutageWhenTheWaitEndsBeforeTheNextReply(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		wait, reply time.Duration
		slowFrom    int64 // the number of the first slow request
	}{{50 * ms, 70 * ms, 1}, {100 * ms, 80 * ms, 1}, {100 * ms, 120 * ms, 1}, {100 * ms, 200 * ms, 2}, {500 * ms, 600 * ms, 4}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				lock := all(r.Client, "a", "b")
				r.Release(r.Take(lock))
				time.Sleep(time.Second)
				r.Take(rlock.New(r.Other, "a"))
				var requests atomic.Int64
				r.Relay.OnRequest(func(cmd []string) redistest.Action {
					if cmd[0] != "EVALSHA" || requests.Add(1) < c.slowFrom {
						return redistest.Pass()
					}
					due := make(chan struct{})
					time.AfterFunc(c.reply, func() { close(due) })
					return redistest.HoldReply(due)
				})
				_, err := lock.TryLock(t.Context(), redlatch.WithWait(c.wait))
				require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				require.NotErrorIs(t, err, redlatch.ErrUnavailable)
				time.Sleep(5 * time.Second)
			})
		})
	}
}

func TestObserverSeesOneWholeWaitForABusyMember(t *testing.T) {
	t.Parallel()
	for _, busyFor := range []time.Duration{20 * time.Millisecond, 400 * time.Millisecond} { // atomic, and sequential
		fixture.Virtual(t, func(t *testing.T) {
			r := fixture.New(t)
			seen := make(fixture.Events, 100)
			client, busy := fixture.Observed(t, r.Relay.URL(), seen), r.Take(rlock.New(r.Other, "a"))
			fixture.AwaitColocation(t, client)
			time.AfterFunc(busyFor, func() { _ = busy.Unlock(t.Context()) })
			r.Release(r.Take(all(client, "a", "b")))
			require.NoError(t, client.Close())
			var kinds []redlatch.EventKind
			for len(seen) > 0 {
				if e := <-seen; e.Name == "a" && e.Kind != redlatch.EventWoken {
					kinds = append(kinds, e.Kind)
					require.True(t, e.Kind != redlatch.EventAcquired || e.Took >= busyFor, e.Took)
				}
			}
			require.Equal(t, []redlatch.EventKind{redlatch.EventWaiting, redlatch.EventAcquired, redlatch.EventMultiLock, redlatch.EventReleased}, kinds)
		})
	}
}
