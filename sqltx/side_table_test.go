package sqltx

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// Each call makes a lock, so an entry that stayed would be a leak.
func TestSideTableForgetsWhatIsFreed(t *testing.T) {
	var table sideTable[[64]byte, int]
	kept := new([64]byte)
	table.attach(kept, 1)
	require.Equal(t, 1, table.attach(kept, 2))
	for range 100 {
		table.attach(new([64]byte), 3)
	}
	fixture.Until(t, func() bool {
		runtime.GC()
		entries := 0
		for range table.values.Range {
			entries++
		}
		return entries == 1
	}, "the end of the other entries")
	value, found := table.load(kept)
	require.True(t, found)
	require.Equal(t, 1, value)
}
