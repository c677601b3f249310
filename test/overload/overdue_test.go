package overload_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

type failedRenewals struct{ atomic.Int64 }

func (f *failedRenewals) Observe(e redlatch.Event) {
	if e.Kind == redlatch.EventRenewalFailed {
		f.Add(1)
	}
}

// The renewal is sent after 2 s, and is overdue a second later.
func TestOverdueRenewalWarnsOnceBeforeItsResult(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "permit"} {
		for _, result := range []string{"Succeeds", "Fails", "ComesTooLate"} {
			virtual(t, kind+"/"+result, func(t *testing.T) {
				s, failed := single(t), &failedRenewals{}
				cfg := config.Config{Servers: s.servers, LockWatchdogTimeout: 6 * sec}
				client := fixture.Client(t, cfg, nil, s.log.Option(), redlatch.WithObserver(failed))
				hold := fixture.Take(t, kinds()[kind](client, "long"))
				backlog, times := 2*sec, 3
				if result == "ComesTooLate" {
					backlog, times = 5*sec, 1
				}
				for i := 1; i <= times; i++ {
					for before := hold.ValidUntil(); hold.ValidUntil().Sub(before) < sec; {
						time.Sleep(10 * ms)
					}
					time.Sleep(1500 * ms)
					s.queueUp(client, backlog)
					time.Sleep(1400 * ms)
					require.EqualValues(t, i-1, failed.Load())
					time.Sleep(200 * ms)
					require.EqualValues(t, i, failed.Load())
					require.Equal(t, i, s.log.Count("could not be renewed; retrying"))
					if result == "Fails" {
						s.relay.Cut()
					}
					time.Sleep(10 * sec)
					require.EqualValues(t, i, failed.Load())
					require.Equal(t, result == "ComesTooLate", hold.Err() != nil)
				}
			})
		}
	}
}
