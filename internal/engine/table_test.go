package engine

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/session"
)

func TestHoldingTableWorksAsOneMap(t *testing.T) {
	other := likePlain(kinds.Kind{Format: "other"})
	lock := func(key string, kind *kinds.Kind) *Lock {
		return &Lock{Resource: session.Resource{Key: key}, Kind: kind}
	}
	locks := []*Lock{lock("a", plainKind), lock("a", plainKind), lock("a", other), lock("b", plainKind)}
	rapid.Check(t, func(t *rapid.T) {
		table, want := newHoldingTable(), make(map[holdingKey]*holding)
		for range 50 {
			h := &holding{lock: rapid.SampledFrom(locks).Draw(t, "lock"), thread: rapid.Int64Range(0, 2).Draw(t, "thread")}
			known := want[h.key()]
			require.Same(t, known, table.get(h.lock, h.thread))
			if known == nil {
				table.add(h)
				want[h.key()] = h
			} else {
				table.remove(known)
				delete(want, h.key())
			}
		}
		require.ElementsMatch(t, slices.Collect(maps.Values(want)), slices.Collect(table.all()))
	})
}
