package life_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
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
