package gate_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/fencedlock/gate"
)

const order = "order:1001"

var errWrite = errors.New("the disk is full")

// requireStale checks that a token was refused because of a newer one.
func requireStale(t *testing.T, err error, token, newest int64) {
	t.Helper()
	var refused *gate.StaleError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, token, refused.Token)
	require.Equal(t, newest, refused.Newest)
	require.ErrorIs(t, err, gate.ErrStale)
}

// mustNotRun is a write that fails the test.
func mustNotRun(t *testing.T) func(context.Context) error {
	return func(context.Context) error {
		t.Error("a write ran that must not")
		return nil
	}
}

func TestLateWriterIsRefused(t *testing.T) {
	var g gate.Memory
	require.NoError(t, g.Admit(order, 33))
	require.NoError(t, g.Admit(order, 34))
	requireStale(t, g.Admit(order, 33), 33, 34)
	require.NoError(t, g.Admit(order, 34), "one holder writes as often as it likes")
	require.NoError(t, g.Admit(order, 40), "tokens may leave some out")
	requireStale(t, g.Admit(order, 39), 39, 40)
	require.NoError(t, g.Admit("order:1002", 1), "each resource has tokens of its own")
	require.EqualValues(t, 40, g.Newest(order))
	require.Zero(t, g.Newest("order:1003"))
	require.Equal(t, 2, g.Len())
}

func TestRefusedInputIsNotRemembered(t *testing.T) {
	var g gate.Memory
	require.ErrorIs(t, g.Admit(order, 0), gate.ErrNoToken)
	require.ErrorIs(t, g.Do(t.Context(), order, -1, mustNotRun(t)), gate.ErrNoToken)
	require.Error(t, g.Do(t.Context(), order, 35, nil))
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errWrite)
	require.Equal(t, errWrite, g.Do(ctx, order, 33, mustNotRun(t)), "a done context beats a free slot")
	require.Zero(t, g.Len())
}

func TestWritesOfDoRunOneByOneAndNeverFall(t *testing.T) {
	const writers, rounds = 8, 200
	var g gate.Memory
	var written []int64 // guarded by the gate alone: the race detector watches
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for range rounds {
				token := 1 + rand.Int64N(rounds)
				err := g.Do(t.Context(), order, token, func(context.Context) error {
					written = append(written, token)
					return nil
				})
				if err != nil && !errors.Is(err, gate.ErrStale) {
					t.Errorf("write with token %d: %v", token, err)
				}
			}
		})
	}
	wg.Wait()
	require.NotEmpty(t, written)
	require.IsNonDecreasing(t, written)
	require.Equal(t, written[len(written)-1], g.Newest(order))
}

func TestWaitingWriteIsRefusedAfterANewerToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate.Memory
		var got []int64
		var results [3]error
		release := make(chan struct{})
		write := func(i int, token int64) {
			results[i] = g.Do(t.Context(), order, token, func(context.Context) error {
				<-release
				got = append(got, token)
				return nil
			})
		}
		for i, token := range []int64{33, 33, 34} { // the second waits for the first, and the third makes it late
			go write(i, token)
			synctest.Wait()
		}
		requireStale(t, g.Admit(order, 33), 33, 34)
		require.False(t, g.Forget(order), "the next writer would not wait for the one that runs")
		close(release)
		synctest.Wait()
		require.NoError(t, results[0], "a write that runs is not stopped")
		require.Equal(t, []int64{33, 34}, got)
		requireStale(t, results[1], 33, 34)
		require.NoError(t, results[2])
		require.True(t, g.Forget(order))
	})
}

func TestDoReturnsTheErrorOfTheWriteAndKeepsTheToken(t *testing.T) {
	var g gate.Memory
	require.Equal(t, errWrite, g.Do(t.Context(), order, 34, func(context.Context) error { return errWrite }))
	require.ErrorIs(t, g.Do(t.Context(), order, 33, mustNotRun(t)), gate.ErrStale)
	require.PanicsWithValue(t, "out of paper", func() {
		_ = g.Do(t.Context(), order, 35, func(context.Context) error { panic("out of paper") })
	})
	require.NoError(t, g.Do(t.Context(), order, 35, func(context.Context) error { return nil }), "a panic frees the slot")
}

func TestWaitForAnotherWriteEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate.Memory
		release, first, second := make(chan struct{}), make(chan error, 1), make(chan error, 1)
		go func() {
			first <- g.Do(t.Context(), order, 33, func(context.Context) error {
				<-release
				return nil
			})
		}()
		synctest.Wait()
		ctx, cancel := context.WithCancelCause(t.Context())
		go func() { second <- g.Do(ctx, order, 34, mustNotRun(t)) }()
		synctest.Wait()
		cancel(errWrite)
		require.Equal(t, errWrite, <-second)
		require.EqualValues(t, 34, g.Newest(order), "a newer holder has been seen, whether it wrote or not")
		close(release)
		require.NoError(t, <-first)
	})
}

func TestForgottenResourceAdmitsAnyToken(t *testing.T) {
	var g gate.Memory
	require.NoError(t, g.Admit(order, 34))
	require.True(t, g.Forget(order))
	require.False(t, g.Forget(order), "it is not known any more")
	require.Zero(t, g.Len())
	require.NoError(t, g.Admit(order, 1))
}
