package life_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rwlock"
)

// wakesJava reports whether the change publishes the message for which Redisson's waiters listen.
func wakesJava(t *testing.T, server *redistest.Server, change func()) bool {
	recorded := server.Record(t, "*")
	change()
	time.Sleep(100 * time.Millisecond)
	return slices.ContainsFunc(recorded.Messages(t), func(m redistest.Message) bool { return m.Payload == "0" })
}

func TestOnlyAMuchShorterLeaseOfTheNextHolderTakesARelease(t *testing.T) {
	for _, kind := range []string{"plain", "fenced", "write", "grouped"} {
		for next, wakes := range map[time.Duration]bool{2 * time.Second: true, 59500 * time.Millisecond: false} {
			t.Run(kind+"/"+next.String(), func(t *testing.T) {
				fixture.Virtual(t, func(t *testing.T) {
					server, client := fixture.StartServer(t, fixture.LongHandOff)
					lock := fixture.EveryKind()[kind](client, "job")
					first := fixture.Take(t, lock, redlatch.WithLease(time.Minute))
					second := fixture.Start(t, lock, redlatch.WithLease(next))
					time.Sleep(10 * time.Millisecond)
					require.Equal(t, wakes, wakesJava(t, server, func() {
						fixture.Release(t, first)
						second.Succeeds()
					}))
				})
			})
		}
	}
}

func TestOnlyAnExtendThatShortensWakesTheWaiters(t *testing.T) {
	for kind, lockOf := range fixture.EveryKind() {
		t.Run(kind, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				server, client := fixture.StartServer(t)
				hold := fixture.Take(t, lockOf(client, "job"), redlatch.WithLease(time.Minute))
				other := fixture.Open(t, server.URL())
				rival := lockOf(other, "job")
				if kind == "read" {
					rival = rwlock.New(other, "job").Write()
				}
				waiter := fixture.Start(t, rival)
				time.Sleep(time.Second)
				extend := func(lease time.Duration) func() {
					return func() { require.NoError(t, hold.Extend(t.Context(), lease)) }
				}
				require.False(t, wakesJava(t, server, extend(time.Hour)))

				began := time.Now()
				require.True(t, wakesJava(t, server, extend(2*time.Second)))
				waiter.Succeeds()
				require.Less(t, time.Since(began), 2500*time.Millisecond)
			})
		})
	}
}

func TestExtendLeavesTheLongerLeaseOfBothSides(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		_, client := fixture.StartServer(t)
		lock := rwlock.New(client, "prices")
		hasTTL := func(want time.Duration) {
			t.Helper()
			ttl, err := lock.Write().RemainingTTL(t.Context())
			require.NoError(t, err)
			require.InDelta(t, want.Seconds(), ttl.Seconds(), 0.1)
		}
		for _, leases := range [][2]time.Duration{{time.Minute, 2 * time.Minute}, {2 * time.Minute, time.Minute}} {
			writing := fixture.Take(t, lock.Write(), redlatch.WithLease(time.Hour))
			reading := fixture.TakeAs(t, writing.Context(), lock.Read(), redlatch.WithLease(time.Hour))
			require.NoError(t, writing.Extend(t.Context(), leases[0]))
			hasTTL(time.Hour)
			require.NoError(t, reading.Extend(t.Context(), leases[1]))
			hasTTL(2 * time.Minute)
			fixture.Release(t, reading)
			fixture.Release(t, writing)
		}
		for range 20 { // a multi-lock extends its members in any order
			both := fixture.Take(t, multilock.New(lock.Read(), lock.Write()), redlatch.WithLease(time.Hour))
			require.NoError(t, both.Extend(t.Context(), time.Minute))
			hasTTL(time.Minute)
			fixture.Release(t, both)
		}
	})
}
