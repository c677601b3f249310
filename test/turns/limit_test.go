package turns_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

const far = 10 * ms // a round trip

func nothing(context.Context) error { return nil }

// standingBack runs a test right after a release that somebody else has heard. That one does not
// come.
func standingBack(t *testing.T, test func(t *testing.T, lock *rlock.Lock)) {
	t.Helper()
	virtual(t, func(t *testing.T, n *network) {
		lock := rlock.New(n.open(config.Config{}, far), name)
		require.NoError(t, redlatch.Do(t.Context(), lock, nothing)) // loads the scripts
		defer n.subscribe("redisson_lock__channel:{"+name+"}", func() {})()
		require.NoError(t, redlatchtest.Hold(t, lock).Unlock(t.Context()))
		test(t, lock)
	})
}

// took is how long a call needs to get the lock.
func took(t *testing.T, acquire func() (*redlatch.Hold, error)) time.Duration {
	t.Helper()
	began := time.Now()
	hold, err := acquire()
	require.NoError(t, err)
	defer func() { require.NoError(t, hold.Unlock(t.Context())) }()
	return time.Since(began)
}

func TestOnlyCallsThatWaitStandBack(t *testing.T) {
	t.Parallel()
	standingBack(t, func(t *testing.T, lock *rlock.Lock) {
		require.Equal(t, far, took(t, func() (*redlatch.Hold, error) { return lock.TryLock(t.Context()) }))
		require.Equal(t, far, took(t, func() (*redlatch.Hold, error) { return multilock.New(lock).TryLock(t.Context()) }))
		require.Greater(t, took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context()) }), 2*far)
	})
}

func TestWaitThatEndsWhileItsClientStandsBackGetsAnOvertakingAttempt(t *testing.T) {
	t.Parallel()
	standingBack(t, func(t *testing.T, lock *rlock.Lock) {
		require.Equal(t, far, took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context(), redlatch.WithWait(ms)) }))
	})
	standingBack(t, func(t *testing.T, lock *rlock.Lock) {
		first := make(chan error)
		go func() { first <- redlatch.Do(t.Context(), lock, func(context.Context) error { return nil }) }()
		time.Sleep(far + ms)
		_, err := lock.Lock(t.Context(), redlatch.WithWait(ms))
		require.NoError(t, <-first)
		require.ErrorIs(t, err, redlatch.ErrNotAcquired, "it passes no earlier waiter in Go")
	})
	standingBack(t, func(t *testing.T, lock *rlock.Lock) {
		ctx, cancel := context.WithTimeout(t.Context(), far+ms)
		defer cancel()
		took(t, func() (*redlatch.Hold, error) { return lock.Lock(ctx) })
	})
}

func TestOvertakingAttemptOfAFarClient(t *testing.T) {
	for _, listener := range []bool{false, true} {
		t.Run(strconv.FormatBool(listener), func(t *testing.T) {
			virtual(t, func(t *testing.T, n *network) {
				lock := rlock.New(n.open(config.Config{}, 60*ms), name)
				require.NoError(t, redlatch.Do(t.Context(), lock, nothing)) // loads the scripts
				if listener {
					defer n.subscribe("redisson_lock__channel:{"+name+"}", func() {})()
				}
				require.NoError(t, redlatchtest.Hold(t, lock).Unlock(t.Context()))
				took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context(), redlatch.WithWait(30*ms)) })
			})
		})
	}
}
