package reqerr

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/pubsub"
)

// callOutcomeErrors are the sentinel errors that describe the outcome of one particular call.
var callOutcomeErrors = []error{
	fault.ErrNotAcquired, fault.ErrNotHeld, fault.ErrLost, fault.ErrClosed, fault.ErrUnavailable, fault.ErrRefused,
	fault.ErrNotReplicated, fault.ErrReentry, fault.ErrWrongType, fault.ErrBadName, fault.ErrPending, fault.ErrNotStarted,
	fault.ErrUnreleased, fault.ErrBadTicket, fault.ErrTicketSpent, fault.ErrExceedsTotal, fault.ErrWaitExpired,
}

// ContextErrWithCause returns an error that matches both ctx.Err() and the cause of a caller's
// context. The cause can be the error of another call, as under an errgroup or a lost hold. So the
// result keeps the cause's text and matches the caller's own errors, but none of callOutcomeErrors.
//
// clientClosing is true if the call's own client accepts no more calls. A cause of ErrClosed then
// applies to this call too, and the result matches it.
func ContextErrWithCause(ctx context.Context, clientClosing bool) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || errors.Is(cause, err) {
		return err
	}
	err = fmt.Errorf("%w: %w", err, &contextCauseError{cause})
	if clientClosing && errors.Is(cause, fault.ErrClosed) {
		return fault.Marked(err, fault.ErrClosed)
	}
	return err
}

// contextCauseError wraps the cause of a caller's context, which may be the error of another call.
// It has no Unwrap, so that errors.Is finds none of callOutcomeErrors in the cause.
type contextCauseError struct{ cause error }

func (e *contextCauseError) Error() string { return e.cause.Error() }

func (e *contextCauseError) Is(target error) bool {
	return !slices.Contains(callOutcomeErrors, target) && errors.Is(e.cause, target)
}

// As is like errors.As on the cause, but hides the error types that would be mistaken for a
// server's response to the current call.
func (e *contextCauseError) As(target any) bool {
	switch target.(type) {
	case **requestError, **unavailableError, **rueidis.RedisError, **reply.RedactedError, **pubsub.RefusedError,
		**replication.NotReplicatedError, **conn.NotSentError, **conn.UnansweredError:
		return false
	default:
		return errors.As(e.cause, target)
	}
}
