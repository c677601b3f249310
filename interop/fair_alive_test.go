//go:build interop && unix

package interop

import (
	"context"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// aliveFor is the life of a waiter's renewed deadline in these tests, in both languages.
const aliveFor = 4500 * time.Millisecond

func TestInteropRenewedDeadlines(t *testing.T) {
	onEach(t, func(t *testing.T, on *topology) {
		t.Run("both", func(t *testing.T) {
			t.Run("fair: waiters enter after a long hold, and in order from Redisson 4.9", func(t *testing.T) {
				t.Parallel()
				entersAfterALongHold(t, on)
			})
			for _, language := range []string{"Go", "Java"} {
				t.Run("fair: a frozen waiter is passed over, and enters after it has thawed, in "+language, func(t *testing.T) {
					t.Parallel()
					passesOverFrozen(t, on, language == "Go")
				})
			}
		})
	})
}

// renewingFixture has clients whose waiters renew their deadlines for aliveFor.
func renewingFixture(t *testing.T, on *topology, fairLockWaitTimeout time.Duration) *fixture {
	t.Helper()
	f := newFixture(t, on, aliveFor)
	f.cfg.FallbackPoll, f.cfg.FairLockWaitTimeout = aliveFor/3, fairLockWaitTimeout
	f.settings = append(f.settings, "fairLockWaitTimeout: "+strconv.FormatInt(fairLockWaitTimeout.Milliseconds(), 10))
	return f
}

// entersAfterALongHold holds the lock until the queue deadline that the first Go waiter got on
// joining has passed. Older releases of Redisson lose their own places then.
func entersAfterALongHold(t *testing.T, on *topology) {
	f := renewingFixture(t, on, 3*time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := f.clients(t)
	holder := c.javaOwner(t, fair, lockName)
	acquire(t, holder)
	queue := []owner{c.javaOwner(t, fair, lockName), c.goOwner(fair, lockName), c.javaOwner(t, fair, lockName), c.goOwner(fair, lockName)}
	entered := make(chan entry, len(queue))
	for place, o := range queue {
		f.enqueue(ctx, t, place, o, 0, entered)
	}
	time.Sleep(time.Until(time.UnixMilli(f.deaths(t)[queue[1].field()])) + late)
	release(t, holder)
	for place := range queue {
		e := <-entered
		require.NoError(t, e.err)
		require.Empty(t, entered, "two holders")
		if javaIs(4, 9) {
			require.Equal(t, place, e.place, "a waiter was let in before its turn")
		}
		release(t, queue[e.place])
	}
	require.Empty(t, f.lockKeys(t))
}

// passesOverFrozen stops the process of the first waiter, which so stays subscribed. The waiter
// behind it is of the other language.
func passesOverFrozen(t *testing.T, on *topology, freezesGo bool) {
	blocksFor, wait := aliveFor, 5*time.Minute
	if !javaIs(4, 9) { // Java neither writes nor reads renewed deadlines
		wait = 6 * time.Second
		blocksFor += wait
	}
	f := renewingFixture(t, on, wait)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := f.clients(t)
	var victim, next owner
	var pid int
	if freezesGo {
		p := startProcess(t, f, fair, 1)
		victim, pid, next = p.owners[0], p.cmd.Process.Pid, c.javaOwner(t, fair, lockName)
	} else {
		jvm := anotherJVM(t)
		victim, pid, next = javaOwners(t, jvm, f, fair, 1)[0], jvm.PID(), c.goOwner(fair, lockName)
	}
	holder := c.goOwner(fair, lockName)
	acquire(t, holder)
	thawed, entered := make(chan entry, 1), make(chan entry, 1)
	f.enqueue(ctx, t, 0, victim, 0, thawed)
	f.enqueue(ctx, t, 1, next, 0, entered)
	time.Sleep(late) // for the victim to subscribe, which would time out during the freeze

	require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
	thaw := func() { _ = syscall.Kill(pid, syscall.SIGCONT) }
	defer thaw()
	// On a busy machine, a thread can run on after the signal, and take the lock.
	_, err := syscall.Wait4(pid, nil, syscall.WUNTRACED, nil)
	require.NoError(t, err)
	frozen := time.Now()
	release(t, holder)
	e := <-entered
	require.NoError(t, e.err)
	require.Less(t, e.at.Sub(frozen), blocksFor+3*late, "the frozen waiter has kept the free lock")

	thaw()
	require.Eventually(t, func() bool { return slices.Contains(f.fairQueue(t), victim.field()) || len(thawed) > 0 }, patience, lookEvery)
	if len(thawed) > 0 {
		t.Fatalf("the thawed waiter's call has ended beside another holder, with the error %v", (<-thawed).err)
	}
	release(t, next)
	require.NoError(t, (<-thawed).err)
	require.NoError(t, victim.unlock(ctx))
	require.Empty(t, f.lockKeys(t))
}
