package locks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A proxy lists its own connections, which have no names.
func TestNoHolderIsCalledGoneByAListWithoutNames(t *testing.T) {
	for _, complete := range []bool{true, false} {
		l := Lock{Holders: []Holder{{Owner: "8743c9c0-0795-4907-87fd-6c719a6b4586:4611686018427387905"}}}
		Clients{Complete: complete}.markGone(&l)
		require.Equal(t, complete, l.Holders[0].Gone)
	}
}
