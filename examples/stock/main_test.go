package main

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestNoMoreIsSoldThanThereIs(t *testing.T) {
	t.Parallel()
	s, err := newShop(t.Context(), redlatchtest.New(t).Client())
	require.NoError(t, err)
	defer s.db.Close()
	const buyers = 8
	results := make([]error, buyers)
	var all sync.WaitGroup
	for i := range buyers {
		all.Go(func() { results[i] = s.reserve(t.Context(), "lamp") })
	}
	all.Wait()
	sold := 0
	for _, err := range results {
		if err == nil {
			sold++
		} else {
			require.ErrorIs(t, err, errSoldOut)
		}
	}
	require.Equal(t, 3, sold)
}

func TestABuyerThatWasPausedForTooLongIsRefused(t *testing.T) {
	t.Parallel()
	s, err := newShop(t.Context(), redlatchtest.New(t).Client())
	require.NoError(t, err)
	defer s.db.Close()
	require.NoError(t, s.reserve(t.Context(), "lamp"))
	_, err = s.db.ExecContext(t.Context(), "UPDATE stock SET fence = 2 * fence") // as a later buyer would
	require.NoError(t, err)
	require.ErrorIs(t, s.reserve(t.Context(), "lamp"), gate.ErrStale)
}
