package docs_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// Redisson 4.9.0 wakes only the head of the queue. So the next waiter sees the free lock at its
// next poll, and only then begins to time the dead head.
func TestDeadFairWaiterBlocksForAtMost25SecondsAfterAReleaseInJava(t *testing.T) {
	for _, held := range []time.Duration{time.Second, 5 * time.Second, 9 * time.Second, 13 * time.Second} {
		t.Run(fmt.Sprint(held), func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				server := redistest.Start(t)
				relay := redistest.NewRelay(t, server)
				wait := func(ctx context.Context, url string) <-chan error {
					client, err := redlatch.Open(ctx, config.Config{Servers: config.Single(url)})
					require.NoError(t, err)
					t.Cleanup(func() { _ = client.Close() })
					done := make(chan error, 1)
					go func() { done <- redlatch.Run(ctx, fairlock.New(client, "f"), succeeds) }()
					time.Sleep(100 * time.Millisecond)
					return done
				}
				server.Do(t, "HSET", "f", "0a1b2c3d-0000-4000-8000-000000000001:7", "1")
				server.Do(t, "PEXPIRE", "f", "60000")
				wait(t.Context(), relay.URL())
				live := wait(t.Context(), server.URL())
				time.Sleep(held)
				relay.Down()
				require.Len(t, server.Do(t, "LRANGE", "redisson_lock_queue:{f}", "0", "-1").Texts(), 2)

				server.Do(t, "DEL", "f") // the message to the dead head would reach nobody
				released := time.Now()
				require.NoError(t, <-live)
				require.LessOrEqual(t, time.Since(released), 25*time.Second)
			})
		})
	}
}
