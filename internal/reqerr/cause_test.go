package reqerr_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/pubsub"
)

// Under an errgroup, one call's error becomes the cause of the other calls' context.
func TestCauseOfAContextIsNotTakenForTheCallsOwnRequest(t *testing.T) {
	t.Parallel()
	for name, sibling := range map[string]error{
		"failed":      reqerr.MarkFailedRequest(io.EOF),
		"unanswered":  reqerr.ToCallerError(reqerr.MarkFailedRequest(context.DeadlineExceeded)),
		"unconfirmed": replication.ErrRefusalDoubted,
		"not sent":    &conn.NotSentError{Err: io.EOF},
		"no channel":  &pubsub.RefusedError{Err: io.EOF},
	} {
		own := &fs.PathError{Op: "save", Err: sibling}
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(fmt.Errorf("order: %w", own))
		err := reqerr.ToCallerError(reqerr.ContextErrWithCause(ctx, false))

		assert.False(t, reqerr.IsFailedRequest(err), name)
		assert.False(t, reqerr.DeadlineBeforeReply(err), name)
		assert.False(t, reqerr.CertainlyHadNoEffect(err), name)
		require.NotErrorIs(t, err, fault.ErrUnavailable, name)
		var found *fs.PathError
		require.ErrorAs(t, err, &found, name)
		assert.Same(t, own, found, name)
	}
}
