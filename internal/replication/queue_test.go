package replication

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Beyond a number nothing more is kept of them: they must not fill the memory when no replica
// answers for long.
func TestWritesThatAreWatchedAreBounded(t *testing.T) {
	t.Parallel()
	c := &Master{draining: true}
	for range maxUnackedWrites + 1 {
		require.True(t, c.addUnacked(unackedWrite{}))
	}
	require.Len(t, c.unacked.list, maxUnackedWrites)
}
