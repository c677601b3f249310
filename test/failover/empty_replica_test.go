package failover_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// restartAsEmptyReplica leaves a server as its restart with replicaof does before the first copy.
func restartAsEmptyReplica(t *testing.T, s *redistest.Server) {
	t.Helper()
	away := redistest.Start(t)
	s.FlushAll(t)
	follow(t, s, away)
	away.Kill(t)
	s.KillAllClients(t)
}

func follow(t *testing.T, replica, master *redistest.Server) {
	t.Helper()
	host, port, err := net.SplitHostPort(master.Addr())
	require.NoError(t, err)
	replica.Do(t, "REPLICAOF", host, port)
}

// failOverAndRestart has the old master back as an empty replica a second before the sentinels
// name the new one.
func (w *watched) failOverAndRestart() {
	w.promote()
	restartAsEmptyReplica(w.T, w.old.Server)
	w.nameAfter(time.Second)
}

func TestEmptyReplicaEndsNoHold(t *testing.T) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	survives := func(w *watched, hold *redlatch.Hold) {
		time.Sleep(35 * time.Second)
		require.NoError(w, hold.Err())
	}
	fixed := []redlatch.AcquireOption{redlatch.WithLease(time.Minute)}
	for name, c := range map[string]struct {
		options []redlatch.AcquireOption
		then    func(*watched, *redlatch.Hold)
	}{
		"renewal": {nil, survives},
		"check":   {fixed, survives},
		"Extend":  {fixed, func(w *watched, hold *redlatch.Hold) { require.NoError(w, hold.Extend(w.Context(), time.Hour)) }},
		"Unlock":  {nil, func(*watched, *redlatch.Hold) {}},
	} {
		for kind, lock := range kinds {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				fixture.Virtual(t, func(t *testing.T) {
					w := newWatched(t, 1)
					hold := w.Take(lock(w.Client, fixture.LockName), c.options...)
					w.failOverAndRestart()
					time.Sleep(time.Millisecond) // a request on the closed connection would be settled
					c.then(w, hold)
					w.Release(hold)
					w.IsFree(lock(w.open(), fixture.LockName))
				})
			})
		}
	}
}

func TestEmptyReplicaOpensNoLatch(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		latch := countdown.New(w.Client, "latch")
		_, err := latch.TrySetCount(t.Context(), 1)
		require.NoError(t, err)
		w.failOverAndRestart()
		waiter := fixture.Go(t, func() error { return latch.Wait(t.Context()) })
		time.Sleep(5 * time.Second)
		waiter.Waits()
		require.NoError(t, latch.CountDown(t.Context()))
		require.NoError(t, waiter.Ends())
	})
}

// Redis answers a write with MISCONF before it looks at its role.
func TestEmptyReplicaThatCannotSaveIsNotReadUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	lock := rlock.New(fixture.Open(t, server.URL(), fixture.NoRetry), fixture.LockName)
	read := func() error { _, err := lock.Inspect(t.Context()); return err }
	t.Cleanup(server.FailToSave(t))
	away := redistest.Start(t)
	away.Kill(t)
	follow(t, server, away)
	server.KillAllClients(t)
	fixture.Until(t, func() bool {
		err := read()
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		return strings.Contains(err.Error(), "MISCONF") // at first, the connection is closed
	})
	server.Do(t, "REPLICAOF", "NO", "ONE")
	fixture.Until(t, func() bool { return read() == nil })
}

func TestRealReplicaIsReadOnceItHasDataOrIsPromoted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		query string
		mend  func(*testing.T, *redistest.Server)
	}{
		"promoted": {"", func(t *testing.T, s *redistest.Server) { s.Do(t, "REPLICAOF", "NO", "ONE") }},
		"filled, with RESP2": {"?protocol=2", func(t *testing.T, s *redistest.Server) {
			master := redistest.Start(t)
			master.Do(t, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
			follow(t, s, master)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			reader := func() func() error {
				lock := rlock.New(fixture.Open(t, server.URL()+c.query, fixture.NoRetry), fixture.LockName)
				return func() error { _, err := lock.Inspect(t.Context()); return err }
			}
			read := reader()
			restartAsEmptyReplica(t, server)
			fixture.Until(t, func() bool {
				err := read()
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
				return strings.Contains(err.Error(), "the server is a replica") // at first, the connection is closed
			})
			require.NoError(t, reader()(), "a client that is opened at a replica")
			c.mend(t, server)
			fixture.Until(t, func() bool { return read() == nil })
		})
	}
}
