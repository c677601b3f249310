package ownership_test

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/ownership"
)

type leftKey struct{}

// closedScope forbids new locks until a context leaves it.
type closedScope struct{}

func (closedScope) NewLockErr(ctx context.Context) error {
	if ctx.Value(leftKey{}) != nil {
		return nil
	}
	return io.ErrClosedPipe
}

func (closedScope) Leave(ctx context.Context) context.Context {
	return context.WithValue(ctx, leftKey{}, true)
}

func (closedScope) Unit(context.Context) any { return "unit" }

func TestScopeAppliesToItsDescendantsUntilTheyLeave(t *testing.T) {
	t.Parallel()
	outside := t.Context()
	require.NoError(t, ownership.NewLockErr(outside))
	require.Nil(t, ownership.UnitOfWork(outside))
	require.Same(t, outside, ownership.LeaveScope(outside))

	inside := context.WithoutCancel(ownership.WithScope(outside, closedScope{}))
	require.ErrorIs(t, ownership.NewLockErr(inside), io.ErrClosedPipe)
	require.Equal(t, "unit", ownership.UnitOfWork(inside))
	require.NoError(t, ownership.NewLockErr(ownership.LeaveScope(inside)))
	require.ErrorIs(t, ownership.NewLockErr(inside), io.ErrClosedPipe)
}
