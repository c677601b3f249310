package reqerr_test

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// A caller gives up while an earlier request of its owner is in doubt.
func TestEndOfACallStaysInItsError(t *testing.T) {
	t.Parallel()
	earlier := reqerr.MarkFailedRequest(io.EOF)
	inDoubt := reqerr.MarkFailedRequest(fmt.Errorf("the outcome of an earlier request is not known yet: %w", earlier))
	err := reqerr.ToCallerError(reqerr.JoinWithOutageErr(context.Canceled, inDoubt))
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, err, fault.ErrUnavailable)
}

// The outage can be the error of an attempt that has met the same wait limit.
func TestExpiredWaitIsNamedOnce(t *testing.T) {
	t.Parallel()
	first := reqerr.JoinWithOutageErr(fault.ErrNotAcquired, fault.ErrUnavailable)
	second := reqerr.JoinWithOutageErr(fault.ErrNotAcquired, first)
	require.EqualError(t, second, first.Error())
	require.ErrorIs(t, second, fault.ErrWaitExpired)
	require.ErrorIs(t, second, fault.ErrUnavailable)
}
