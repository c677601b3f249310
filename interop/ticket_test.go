package interop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/semaphore"
)

func ticketTopics() (topics []topic) {
	for _, k := range []kind{plain, fair, fenced, write, expiring} {
		topics = append(topics,
			about(k, "a ticket keeps Java out until its hold ends", travels),
			about(k, "a ticket that is released wakes Java", releasesTicket),
			about(k, "a ticket resumed with a shorter lease lets Java in at its end", resumesShorter),
		)
	}
	return topics
}

// journey is a hold that one client in Go has detached for an hour, beside a waiter in Java.
type journey struct {
	ticket    string
	elsewhere redlatch.TicketLocker // of another client
	acquired  <-chan error          // of the waiter
	keptOut   func()                // checks that Java sees a held lock
}

func detach(t *testing.T, p pair) (j journey) {
	t.Helper()
	var startWaiting func() <-chan error
	if p.kind.name == expiring.name {
		_, java := p.takers(t, place{}, 1)
		waiter := p.taker(t, false, expiring, place{})
		startWaiting = func() <-chan error { return p.startTaking(t, waiter, 1) }
		j.keptOut = func() {
			requireAvailable(t, 0, java)
			require.False(t, tryTake(t, java, 1), "two holders")
		}
	} else {
		java := p.likeSecond(t, p.kind)
		startWaiting = func() <-chan error { return p.startWaiting(t, p.second) }
		j.keptOut = func() {
			locked, err := java.isLocked(bounded(t))
			require.NoError(t, err)
			require.True(t, locked)
			require.False(t, try(t, java, 0, 0), "two holders")
		}
	}
	other, err := redlatch.Open(t.Context(), p.cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, other.Close()) })
	j.elsewhere = p.kind.inGo(other, lockName).(redlatch.TicketLocker)

	// Java must see the same lock with a note.
	hold, err := p.kind.inGo(p.inGo, lockName).Lock(bounded(t), redlatch.WithNote("10.0.0.7:8080"))
	require.NoError(t, err)
	j.ticket, err = hold.Detach(bounded(t), time.Hour)
	require.NoError(t, err)
	require.NoError(t, p.inGo.Close())
	j.acquired = startWaiting()
	j.keptOut()
	return j
}

func travels(t *testing.T, p pair) {
	j := detach(t, p)
	require.NoError(t, j.elsewhere.ExtendTicket(bounded(t), j.ticket, 2*time.Hour))
	j.keptOut()
	hold, err := j.elsewhere.Resume(bounded(t), j.ticket)
	require.NoError(t, err)
	j.keptOut()
	require.Empty(t, j.acquired, "the lock was free in between")
	require.Equal(t, "10.0.0.7:8080", noteOfHolder(t, j.elsewhere))
	require.NoError(t, hold.Unlock(bounded(t)))
	requireWoken(t, j.acquired)
	require.Empty(t, noteOfHolder(t, j.elsewhere), "Java has none")
}

func releasesTicket(t *testing.T, p pair) {
	j := detach(t, p)
	require.NoError(t, j.elsewhere.Release(bounded(t), j.ticket))
	requireWoken(t, j.acquired)
	require.ErrorIs(t, j.elsewhere.Release(bounded(t), j.ticket), redlatch.ErrTicketSpent)
	j.keptOut()
}

// resumesShorter: Java sleeps for the hour that it was told, unless a message makes it ask again.
func resumesShorter(t *testing.T, p pair) {
	j := detach(t, p)
	before := time.Now().Truncate(time.Millisecond)
	_, err := j.elsewhere.Resume(bounded(t), j.ticket, redlatch.WithLease(shortLease))
	require.NoError(t, err)
	requireWoken(t, j.acquired)
	require.Empty(t, noteOfHolder(t, j.elsewhere), "Java has none")
	require.GreaterOrEqual(t, time.Since(before), shortLease, "the waiter was let in before the lease was over")
}

func noteOfHolder(t *testing.T, l redlatch.Locker) string {
	t.Helper()
	if s, is := l.(*semaphore.Expirable); is {
		held, err := s.Held(bounded(t))
		require.NoError(t, err)
		require.Len(t, held, 1)
		return held[0].Note
	}
	who, err := leader.Who(bounded(t), l)
	require.NoError(t, err)
	require.True(t, who.Exists())
	return who.Note
}
