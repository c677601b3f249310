package engine

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
)

func TestHoldingTableWorksAsOneMap(t *testing.T) {
	other := likePlain(kinds.Kind{Format: "other"})
	lock := func(key string, kind *kinds.Kind) *Lock {
		return &Lock{Resource: session.Resource{Key: key}, Kind: kind}
	}
	locks := []*Lock{lock("a", plainKind), lock("a", plainKind), lock("a", other), lock("b", plainKind)}
	rapid.Check(t, func(t *rapid.T) {
		table, want := newOwnerStateTable(), make(map[ownerStateKey]*ownerState)
		for range 50 {
			o := &ownerState{lock: rapid.SampledFrom(locks).Draw(t, "lock"), threadID: rapid.Int64Range(0, 2).Draw(t, "thread")}
			known := want[o.key()]
			require.Same(t, known, table.get(o.lock, o.threadID))
			if known == nil {
				want[o.key()] = table.getOrAdd(o.lock, ownership.Owner{Thread: o.threadID})
			} else {
				require.Same(t, known, table.getOrAdd(o.lock, ownership.Owner{Thread: o.threadID}))
				table.remove(known)
				delete(want, o.key())
			}
		}
		require.ElementsMatch(t, slices.Collect(maps.Values(want)), slices.Collect(table.all()))
	})
}
