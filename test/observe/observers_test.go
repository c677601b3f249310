package observe_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// broken is an observer that can't be compared.
type broken func()

func (b broken) Observe(redlatch.Event) { b() }

func TestEachObserverGetsEachEventOnceWhateverTheOthersDo(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		first, last := make(fixture.Events, 16), make(fixture.Events, 16)
		var opts []redlatch.Option
		for _, o := range []redlatch.Observer{first, broken(func() { panic("a bug") }), nil, broken(runtime.Goexit), first, last} {
			opts = append(opts, redlatch.WithObserver(o))
		}
		client := fixture.Client(t, config.Config{Servers: config.Single(redistest.Start(t).URL())}, nil, opts...)
		fixture.Release(t, fixture.Take(t, rlock.New(client, "order")))
		for _, seen := range []fixture.Events{first, last} {
			require.Equal(t, redlatch.EventAcquired, (<-seen).Kind)
			require.Equal(t, redlatch.EventReleased, (<-seen).Kind)
		}
	})
}

func TestTicketThatHasExpiredHasAResultOfItsOwn(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		seen := make(fixture.Events, 64)
		client := fixture.Observed(t, redistest.Start(t).URL(), seen)
		lock, permits := rlock.New(client, "order"), semaphore.NewExpirable(client, "exports")
		require.NoError(t, permits.SetPermits(t.Context(), 1))
		ofLock, err := fixture.Take(t, lock).Detach(t.Context(), time.Minute)
		require.NoError(t, err)
		ofPermit, err := fixture.Take(t, permits).Detach(t.Context(), time.Minute)
		require.NoError(t, err)
		time.Sleep(2 * time.Minute)
		_, err = lock.Resume(t.Context(), ofLock)
		require.Error(t, err)
		require.Equal(t, "spent", seen.Await(t, redlatch.EventNotAcquired).Result())
		_, err = permits.Resume(t.Context(), ofPermit)
		require.Error(t, err)
		require.Equal(t, "spent", seen.Await(t, redlatch.EventNotAcquired).Result())
	})
}
