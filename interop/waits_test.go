package interop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rwlock"
)

// The default order is in readerBesideAWaitingWriter.
func TestPreferredReadersIgnoreAWaitingWriterAsJavasDo(t *testing.T) {
	t.Parallel()
	for _, language := range []string{"Java", "Go"} {
		t.Run("writer in "+language, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, single, portsWatchdog)
			s := service{pair{fixtures: []*fixture{f}, clients: f.clients(t)}, language == "Go"}
			slow, inJava, writer := s.javaOwner(t, read, lockName), s.javaOwner(t, read, lockName), s.thread(t)(write)
			preferred := &goOwner{of: rwlock.New(s.inGo, lockName, rwlock.PreferReaders()).Read(), id: s.inGo.NewOwner()}
			acquire(t, slow)
			written := s.startWaiting(t, writer)
			// These reads outlast the first round of 2 s, during which a default reader yields.
			for range 6 {
				for _, reader := range []owner{preferred, inJava} {
					require.True(t, try(t, reader, 1500*time.Millisecond, 0))
					release(t, reader)
				}
				time.Sleep(400 * time.Millisecond)
			}
			release(t, slow)
			requireWoken(t, written)

			entered := s.startWaiting(t, preferred)
			release(t, writer)
			requireWoken(t, entered)
			release(t, preferred)
		})
	}
}

// Java sleeps for the TTL that it has read, so it needs a message when the lease gets shorter. The
// short lease expires, because a release would wake Java anyway.
func TestJavaWaiterWakesWhenAShorterLeaseEnds(t *testing.T) {
	t.Parallel()
	for _, k := range []kind{plain, write} {
		for _, shortenedBy := range []string{"the next holder", "Extend"} {
			t.Run(k.name+"/"+shortenedBy, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, single, portsWatchdog)
				f.cfg.HandOffWindow = time.Minute // starting the waiters must not use up the turn
				p := pair{fixtures: []*fixture{f}, clients: f.clients(t)}
				first, next, java := p.goOwner(k, lockName), p.goOwner(k, lockName), p.javaOwner(t, k, lockName)
				acquire(t, first, time.Hour)
				if shortenedBy == "Extend" {
					woken := p.startWaiting(t, java)
					require.NoError(t, first.holds[0].Extend(t.Context(), expiringLease))
					requireWoken(t, woken)
					require.ErrorIs(t, first.holds[0].Err(), redlatch.ErrLost)
					return
				}
				// Go's waiter comes first, because writers make no hand-offs once they have seen Java wait.
				next.of = redlatch.With(next.of, redlatch.WithLease(expiringLease))
				taken := p.startWaiting(t, next)
				woken := p.startWaiting(t, java)
				release(t, first)
				requireWoken(t, woken)
				release(t, java) // Java may have won the race, and then Go's waiter is next
				requireWoken(t, taken)
			})
		}
	}
}
