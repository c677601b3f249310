package interop

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
)

// shares: readers keep writers out until the last of them has left.
func shares(t *testing.T, p pair) {
	writer := p.goOwner(write, p.name)
	acquire(t, p.first)
	acquire(t, p.second)
	requireKeptOut(t, writer, p.javaOwner(t, write, p.name))
	release(t, p.first)
	requireKeptOut(t, writer)
	acquired := p.startWaiting(t, writer)
	release(t, p.second)
	requireWoken(t, acquired)
	requireKeptOut(t, p.first, p.second)
	release(t, writer)
	p.requireNothingLeft(t)
}

// tokensGrow: each acquisition in either language has a greater token. Go's re-entry keeps its
// owner's token, and Java sees the counter grow as after a re-entry of its own.
func tokensGrow(t *testing.T, p pair) {
	lock, java := fencedlock.New(p.inGo, p.name), p.javaOwner(t, fenced, p.name)
	var last int64
	for range 5 {
		hold, err := lock.Lock(bounded(t))
		require.NoError(t, err)
		require.Greater(t, hold.Token(), last)
		again, err := lock.Lock(hold.Context())
		require.NoError(t, err)
		require.Equal(t, hold.Token(), again.Token())
		counter, err := java.thread.Token(bounded(t), java.of)
		require.NoError(t, err)
		require.Greater(t, counter, hold.Token())
		require.NoError(t, again.Unlock(bounded(t)))
		require.NoError(t, hold.Unlock(bounded(t)))

		last, err = java.thread.LockAndGetToken(bounded(t), java.of)
		require.NoError(t, err)
		require.Equal(t, counter+1, last)
		seen, err := lock.Token(bounded(t))
		require.NoError(t, err)
		require.Equal(t, last, seen)
		release(t, java)
	}
	require.EqualValues(t, -1, p.server.Do(t, "PTTL", "redisson_lock_token:{"+p.name+"}").Int(), "tokens could start again")
}

// countsOnFromClockTokens: Redisson adds exactly one to such a token, and keeps the counter's TTL.
func countsOnFromClockTokens(t *testing.T, p pair) {
	cfg := p.cfg
	cfg.TokenIdleAfter = time.Hour
	client, err := redlatch.Open(t.Context(), cfg)
	require.NoError(t, err)
	defer client.Close()
	lock, java := fencedlock.New(client, p.name), p.javaOwner(t, fenced, p.name)
	began := time.Now().UnixMicro()
	var last int64
	for turn := range 10 {
		if (turn%2 == 0) == p.goFirst {
			hold, err := lock.Lock(bounded(t))
			require.NoError(t, err)
			require.Greater(t, hold.Token(), max(last, began))
			require.NoError(t, hold.Unlock(bounded(t)))
			last = hold.Token()
			continue
		}
		token, err := java.thread.LockAndGetToken(bounded(t), java.of)
		require.NoError(t, err)
		require.Equal(t, last+1, token)
		release(t, java)
		last = token
	}
	require.Positive(t, p.server.Do(t, "PTTL", "redisson_lock_token:{"+p.name+"}").Int())
}

// javaIsRefusedAfterALoss: Java's tokens begin at 1 again, until Go has taken the lock.
func javaIsRefusedAfterALoss(t *testing.T, p pair) {
	lock, java := fencedlock.New(p.inGo, p.name), p.javaOwner(t, fenced, p.name)
	var resource gate.Memory
	inGo := func(ctx context.Context) error { return resource.Admit(p.name, redlatch.HoldOf(ctx).Token()) }
	inJava := func() error {
		token, err := java.thread.LockAndGetToken(bounded(t), java.of)
		require.NoError(t, err)
		defer release(t, java)
		return resource.Admit(p.name, token)
	}
	require.NoError(t, redlatch.Run(bounded(t), lock, inGo))
	require.NoError(t, inJava())
	p.server.Do(t, "DEL", "redisson_lock_token:{"+p.name+"}")
	require.ErrorIs(t, inJava(), gate.ErrStale)
	require.NoError(t, redlatch.Run(bounded(t), lock, inGo))
	require.NoError(t, inJava())
}

// entersInOrder: waiters of both languages stand in one queue.
func entersInOrder(t *testing.T, p pair) {
	acquire(t, p.first)
	const waiters = 6
	order := make(chan int, waiters)
	for i := range waiters {
		o := p.owner(t, i%2 == 0, fair)
		ctx := bounded(t)
		go func() {
			if o.lock(ctx, 0) == nil {
				order <- i
				_ = o.unlock(ctx)
			}
		}()
		require.Eventually(t, func() bool {
			queue := p.fairQueue(t)
			return len(queue) == i+1 && queue[i] == o.field()
		}, patience, lookEvery)
	}
	release(t, p.first)
	for want := range waiters {
		select {
		case got := <-order:
			require.Equal(t, want, got)
		case <-bounded(t).Done():
			require.Fail(t, "a waiter was not let in", "number %d", want)
		}
	}
	require.Eventually(t, func() bool { return len(p.lockKeys(t)) == 0 }, patience, lookEvery)
}

// fairQueue is the fields of the owners that wait for the fair lock lockName.
func (f *fixture) fairQueue(t *testing.T) []string {
	t.Helper()
	return f.server.Do(t, "LRANGE", "redisson_lock_queue:{"+lockName+"}", "0", "-1").Texts()
}

func leavesQueue(t *testing.T, p pair) {
	acquire(t, p.first)
	waitsInVain(t, p.second, shortWait)
	require.Eventually(t, func() bool { return len(p.fairQueue(t)) == 0 }, // Java leaves after it has answered
		patience, lookEvery)
	third := p.goOwner(fair, p.name)
	acquired := p.startWaiting(t, third)
	release(t, p.first)
	requireWoken(t, acquired)
	release(t, third)
	p.requireNothingLeft(t)
}

// downgrades: a writer that keeps a read hold lets readers in, but no writer.
func downgrades(t *testing.T, p pair) {
	var own owner // the first owner's read side
	switch first := p.first.(type) {
	case *goOwner:
		reader := p.goOwner(read, p.name)
		reader.id, own = first.id, reader
	case *javaOwner:
		own = newJavaOwner(t, first.thread, read.inJava(p.name), read.suffix)
	}
	other := p.likeSecond(t, read)
	acquire(t, p.first)
	acquire(t, own)
	requireKeptOut(t, other)
	release(t, p.first)
	require.Equal(t, "read", p.server.Do(t, "HGET", p.name, "mode").Text())
	acquire(t, other)
	requireKeptOut(t, p.second)
	release(t, own, other)
	p.requireNothingLeft(t)
}

// otherKind: Redlatch reports a lock of another kind under its name. Redisson does not look for one
// (wire-protocol.md §14).
func otherKind(t *testing.T, p pair) {
	if p.goFirst {
		javaMeetsOtherKind(t, p)
	} else {
		goMeetsOtherKind(t, p)
	}
}

func goMeetsOtherKind(t *testing.T, p pair) {
	unchecked := *p.fixture
	unchecked.cfg.SkipKindCheck = true
	likeJava := unchecked.clients(t)
	alike := []kind{plain, spin, nonReentrant, fair, nonReentrantFair, fenced}
	for _, held := range []kind{read, write} {
		holder := p.javaOwner(t, held, p.name)
		acquire(t, holder)
		for _, k := range alike {
			requireWrongType(t, p, k, "a read/write lock in mode "+held.name)
			requireKeptOut(t, likeJava.goOwner(k, p.name), p.javaOwner(t, k, p.name))
		}
		release(t, holder)
	}
	for _, held := range alike {
		holder := p.javaOwner(t, held, p.name)
		acquire(t, holder)
		for _, k := range []kind{read, write} {
			requireWrongType(t, p, k, "a plain, fair or fenced lock")
		}
		for _, k := range alike {
			requireKeptOut(t, p.goOwner(k, p.name))
		}
		release(t, holder)
	}
	p.requireNothingLeft(t)

	// Without the check a reader enters beside the holder of a plain lock, as in Java. The holder's
	// release then deletes the lock.
	reader := likeJava.goOwner(read, p.name)
	acquire(t, p.first)
	acquire(t, p.javaOwner(t, read, p.name))
	acquire(t, reader)
	release(t, p.first)
	require.ErrorIs(t, reader.unlock(bounded(t)), errNotHeld)
	require.NotContains(t, p.lockKeys(t), p.name)
}

func requireWrongType(t *testing.T, p pair, k kind, words string) {
	t.Helper()
	o := p.goOwner(k, p.name)
	_, err := o.tryLock(bounded(t), 0, 0)
	require.ErrorIs(t, err, redlatch.ErrWrongType, k.name)
	require.ErrorContains(t, err, words, k.name)
	require.ErrorIs(t, o.lock(bounded(t), 0), redlatch.ErrWrongType, k.name)
	_, err = o.forceUnlock(bounded(t))
	require.ErrorIs(t, err, redlatch.ErrWrongType, k.name)
}

func javaMeetsOtherKind(t *testing.T, p pair) {
	reader := p.goOwner(read, p.name)
	acquire(t, reader)
	requireKeptOut(t, p.second)
	release(t, reader)

	acquire(t, p.first)
	javaReader := p.javaOwner(t, read, p.name)
	acquire(t, javaReader) // beside the holder of a plain lock
	p.first.(*goOwner).requireLost(t)
	require.ErrorIs(t, p.first.unlock(bounded(t)), errNotHeld)
	release(t, javaReader)
	p.requireNothingLeft(t)
}
