package life_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/adapters/synclock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
)

// mockLocker answers each call with the same hold and no error.
type mockLocker struct{ hold *redlatch.Hold }

func (*mockLocker) Name() string { return "order:mock" }

func (l *mockLocker) Lock(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l.hold, nil
}

func (l *mockLocker) TryLock(ctx context.Context, _ ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l.Lock(ctx)
}

func forEachEmptyHold(t *testing.T, test func(*testing.T, redlatch.Locker)) {
	released := fixture.Take(t, redlatchtest.NewLocker("order:mock"))
	require.NoError(t, released.Unlock(t.Context()))
	for name, hold := range map[string]*redlatch.Hold{"nil": nil, "zero": {}, "released": released} {
		t.Run(name, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) { test(t, &mockLocker{hold}) })
		})
	}
}

func requireNoHold(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrNotStarted)
	require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
	require.ErrorContains(t, err, "mockLocker")
	require.ErrorContains(t, err, "redlatchtest.NewLocker")
}

func TestRunNeedsAHold(t *testing.T) {
	type runner func(context.Context, redlatch.Locker, func(context.Context) error, ...redlatch.AcquireOption) error
	for name, run := range map[string]runner{"Run": redlatch.Run, "Do": redlatch.Do, "leader": leader.Run} {
		t.Run(name, func(t *testing.T) {
			forEachEmptyHold(t, func(t *testing.T, mock redlatch.Locker) {
				began := time.Now()
				requireNoHold(t, run(t.Context(), mock, func(context.Context) error {
					t.Fatal("the work runs")
					return nil
				}))
				require.Zero(t, time.Since(began), "waiting can't help")
			})
		})
	}
}

// A real lock can be lost just after its grant, which is no fault of the Locker.
func TestLostHoldIsNoMissingHold(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		hold, err := r.OtherLock().Lock(t.Context(), redlatch.WithLease(time.Second))
		require.NoError(t, err)
		<-hold.Lost()
		err = redlatch.Run(t.Context(), &mockLocker{hold}, context.Context.Err)
		require.ErrorIs(t, err, redlatch.ErrLost)
		require.NotErrorIs(t, err, redlatch.ErrNotStarted)
	})
}

func TestSyncLockerPanicsWithoutAHold(t *testing.T) {
	forEachEmptyHold(t, func(t *testing.T, mock redlatch.Locker) {
		defer func() {
			err, _ := recover().(error)
			requireNoHold(t, err)
		}()
		synclock.New(t.Context(), mock).Lock()
	})
}

func TestMemberWithoutAHoldHasFailed(t *testing.T) {
	forEachEmptyHold(t, func(t *testing.T, mock redlatch.Locker) {
		first, last := redlatchtest.NewLocker("a"), redlatchtest.NewLocker("z")
		for _, lock := range []redlatch.Locker{multilock.New(first, mock, last), multilock.NewRed(first, mock)} {
			_, err := lock.TryLock(t.Context())
			requireNoHold(t, err)
			_, err = lock.Lock(t.Context())
			requireNoHold(t, err)
			require.Zero(t, first.Holds()+last.Holds())
		}

		majority := fixture.Take(t, multilock.NewRed(first, mock, last))
		time.Sleep(time.Minute) // the RedLock tries its missing member again
		require.NoError(t, majority.Unlock(t.Context()))
	})
}
