package embedded_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/embedded"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/locktest"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { locktest.Main(m, 12) }

var databases atomic.Int32

func newDatabase() int { return int(databases.Add(1)) }

func open(t testing.TB, database int, changes []func(*config.Config), opts ...redlatch.Option) *redlatch.Client {
	t.Helper()
	cfg := config.Config{Database: database}
	fixture.Patient(&cfg)
	for _, change := range changes {
		change(&cfg)
	}
	client, err := embedded.OpenWith(t.Context(), cfg, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func deploy(testing.TB) *locktest.Deployment {
	database := newDatabase()
	server := embedded.ServerOf(database)
	return &locktest.Deployment{
		Servers: make([]config.Servers, 1),
		Open: func(t testing.TB, _ config.Config, changes []func(*config.Config), opts ...redlatch.Option) *redlatch.Client {
			return open(t, database, changes, opts...)
		},
		Keys: func(testing.TB) []string { return server.Keys() },
		Channels: func(testing.TB) []string {
			return slices.DeleteFunc(server.Channels(), func(name string) bool { return strings.HasPrefix(name, config.UnlockLatchPrefix) })
		},
		Do: func(t testing.TB, args ...string) {
			_, err := server.Do(args...)
			require.NoError(t, err)
		},
	}
}

func TestContract(t *testing.T) {
	t.Parallel()
	locktest.RunOn(t, locktest.Topology{Name: "embedded", Start: deploy, Slow: true}, locktest.Plain)
}

func ExampleOpen() {
	ctx := context.Background()
	client, err := embedded.Open(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer client.Close()
	fmt.Println(redlatch.Do(ctx, rlock.New(client, "lock:order:1001"), func(context.Context) error {
		fmt.Println("packed")
		return nil
	}))
	// Output:
	// packed
	// <nil>
}

func TestEmbeddedClientsShareTheLocksOfTheirDatabase(t *testing.T) {
	t.Parallel()
	database := newDatabase()
	first := open(t, database, nil)
	fixture.Take(t, rlock.New(first, fixture.LockName), redlatch.WithLease(time.Hour))
	require.NoError(t, first.Close())
	fixture.IsHeld(t, rlock.New(open(t, database, nil), fixture.LockName))
	fixture.IsFree(t, rlock.New(open(t, newDatabase(), nil), fixture.LockName))
}

func TestEmbeddedRefusesTheSettingsOfAServer(t *testing.T) {
	t.Parallel()
	for _, cfg := range []config.Config{{Servers: config.Single("127.0.0.1:1")}, {Dialer: embedded.ServerOf(0).Dial}} {
		_, err := embedded.OpenWith(t.Context(), cfg)
		require.ErrorContains(t, err, "does not connect to a server or exclude other processes")
	}
}

// size is small, except in make endurance.
func size(small, large int) int {
	if os.Getenv("REDLATCH_ENDURANCE_PAIRS") == "" {
		return small
	}
	return large
}

func TestLargestHoldsFitIntoTheInterpreter(t *testing.T) {
	client, values := open(t, newDatabase(), nil), make([]string, size(1000, 50_000))
	for i := range values {
		values[i] = strconv.Itoa(i)
	}
	fixture.IsFree(t, grouped.New(client, "group", values...), semaphore.NewExpirable(client, "permits", semaphore.Total(1000)).Permits(1000))
}

// Each second lock is left to expire, and nobody asks for its name again.
func TestNothingGrowsWithTheNumberOfNames(t *testing.T) {
	database, names := newDatabase(), size(2000, 1_000_000)
	client, heaps := open(t, database, nil), []uint64{}
	for i := range names {
		var opts []redlatch.AcquireOption
		if i%2 == 1 {
			opts = append(opts, redlatch.WithMinHold(5*time.Millisecond))
		}
		hold, err := rlock.New(client, strconv.Itoa(i)).TryLock(t.Context(), opts...)
		require.NoError(t, err)
		require.NoError(t, hold.Unlock(t.Context()))
		if (i+1)%(names/10) == 0 {
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			heaps = append(heaps, stats.HeapAlloc>>10)
		}
	}
	t.Logf("KiB after each tenth of %d names: %v", names, heaps)
	require.Less(t, slices.Max(heaps), heaps[0]+2048)
	stored, err := embedded.ServerOf(database).Do("DBSIZE") // it counts expired keys too
	require.NoError(t, err)
	require.Less(t, stored, int64(500))
}
