package life_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

func TestGrantEndsTheHoldOfAnotherOwnerFirst(t *testing.T) {
	everyKind(t, func(t *testing.T, server *redlatchtest.Server, lock lockOf) {
		client := server.Client()
		first := fixture.Take(t, lock(client, "order:1"))
		server.Lose()
		second := fixture.Take(t, lock(client, "order:1"))
		require.ErrorIs(t, first.Err(), redlatch.ErrLost)
		require.ErrorIs(t, first.Unlock(t.Context()), redlatch.ErrLost)
		time.Sleep(time.Minute)
		fixture.Release(t, second)
	})
}

func TestGrantEndsOnlyHoldsThatItExcludes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		doc := rwlock.New(client, "doc")
		seats := func(values ...string) redlatch.Locker { return grouped.New(client, "seats", values...) }
		for _, c := range []struct {
			held []redlatch.Locker
			next redlatch.Locker
		}{
			{[]redlatch.Locker{doc.Read(), doc.Read()}, doc.Write()},
			{[]redlatch.Locker{doc.Write()}, doc.Read()},
			{[]redlatch.Locker{seats("a", "b"), seats("c")}, seats("b", "c")},
		} {
			var holds []*redlatch.Hold
			for _, lock := range c.held {
				holds = append(holds, fixture.Take(t, lock))
			}
			require.NoError(t, holds[0].Err())
			server.Lose()
			fixture.Release(t, fixture.Take(t, c.next))
			for _, hold := range holds {
				require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
			}
		}
	})
}

func TestHoldsAreCheckedAfterAReconnection(t *testing.T) {
	for _, away := range []time.Duration{0, 500 * time.Millisecond} {
		everyHold(t, func(t *testing.T, server *redlatchtest.Server, lock lockOf) {
			client := server.Client()
			watched := fixture.Take(t, lock(client, "watched"))
			fixed := fixture.Take(t, lock(client, "fixed"), redlatch.WithLease(time.Hour))
			for _, want := range []error{nil, redlatch.ErrLost} {
				server.Down()
				if want != nil {
					server.Lose()
				}
				time.Sleep(away)
				server.Up()
				time.Sleep(away + 100*time.Millisecond)
				require.ErrorIs(t, watched.Err(), want)
				require.ErrorIs(t, fixed.Err(), want)
			}
		})
	}
}

func TestReconnectingInTheBackgroundFailsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Open(config.Config{RetryAttempts: config.NoRetry})
		server.Down()
		for began := time.Now(); len(client.Unreachable()) == 0; time.Sleep(time.Millisecond) {
			require.Less(t, time.Since(began), time.Minute, "the client has not noticed the outage")
		}
		server.Up()
		fixture.IsFree(t, rwlock.New(client, "doc").Write())
	})
}
