package overload_test

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A burst fills the connection just before the regular check of the address meets a second master.
// Acquisitions must not delay the check. Releases have the same priority, and do delay it.
func TestBurstDoesNotMoveAClientToASecondMaster(t *testing.T) {
	t.Parallel()
	const burst = 10000
	for _, of := range []string{"Acquisitions", "Releases"} {
		virtual(t, of, func(t *testing.T) {
			own, second := redistest.Start(t), redistest.Start(t)
			time.Sleep(15 * sec) // so that neither server looks restarted
			relay := redistest.NewRelay(t, own)
			fixture.LoadScripts(t, &own.Endpoint)
			checked := time.Now().Add(time.Minute)
			var log fixture.LogBuffer
			client := fixture.Client(t, config.Config{
				Servers: config.Primary(relay.URL()), LoadShedding: config.ShedNever, CheckLockSyncedSlaves: config.SyncedSlavesOff,
			}, nil, log.Option())
			hold := fixture.Take(t, rlock.New(fixture.Open(t, own.URL()), "order"))
			calls := make([]func(), burst)
			for i := range calls {
				lock := rlock.New(client, strconv.Itoa(i))
				calls[i] = func() { _, _ = lock.Lock(t.Context(), redlatch.WithLease(time.Minute)) }
				if of == "Releases" {
					held := fixture.Take(t, lock, redlatch.WithLease(time.Hour))
					calls[i] = func() { _ = held.Unlock(t.Context()) }
				}
			}
			relay.RoundTrip(200 * ms)
			time.Sleep(time.Until(checked) - ms)
			relay.LeadTo(second.Addr(), second.Addr(), own.Addr())
			time.Sleep(300 * ms) // the check is still connecting
			var all sync.WaitGroup
			for _, call := range calls {
				all.Go(call)
			}
			all.Wait()
			relay.RoundTrip(ms)
			time.Sleep(10 * sec)
			fixture.IsHeld(t, rlock.New(client, "order"))
			require.Zero(t, log.Count("the address now points to a different server"))
			require.NoError(t, hold.Unlock(t.Context()))
		})
	}
}
