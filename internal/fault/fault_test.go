package fault_test

import (
	"io/fs"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/fault"
)

func TestSeveralShowsTheFirstErrorsAndMatchesAll(t *testing.T) {
	const five = "lock lost; lock lost; lock lost; lock lost; lock lost"
	several := &fault.Several{All: slices.Repeat([]error{fault.ErrLost}, 5)}
	require.EqualError(t, several, five)

	several.All = append(several.All, &fs.PathError{Err: fault.ErrClosed})
	require.EqualError(t, several, five+"; and 1 more")
	require.ErrorIs(t, several, fault.ErrClosed)
	require.ErrorAs(t, several, new(*fs.PathError))
}
