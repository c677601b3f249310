// Package reqerr classifies the errors of requests: whether a request may have run, whether it can
// succeed later, and which of package fault's errors its caller gets.
package reqerr

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/pubsub"
)

// requestError wraps the error that the server or the network returned for one request. Only a
// failed request can be worth a retry.
type requestError struct{ err error }

func (e *requestError) Error() string { return e.err.Error() }
func (e *requestError) Unwrap() error { return e.err }

// MarkFailedRequest marks err as the failure of one request to a server.
func MarkFailedRequest(err error) error { return &requestError{err} }

// IsFailedRequest reports whether err is the failure of a request, as opposed to the end of a call
// that its caller has cancelled.
func IsFailedRequest(err error) bool {
	if err == nil {
		return false
	}
	return errors.As(err, new(*requestError)) || replication.AwaitsReplicas(err)
}

// ErrNoAnswer means that a request got no reply in time, for an unknown reason.
var ErrNoAnswer = conn.ErrNoAnswer

// unavailableError is the error that a caller gets for a failed request. It matches ErrUnavailable
// and the server's reply, but never a context's error. The request has contexts of its own, and
// users would mistake their end for the end of the caller's context.
type unavailableError struct{ err error }

func (e *unavailableError) Error() string {
	text := e.err.Error()
	if fault.IsEndOfContext(e.err) {
		text = cmp.Or(conn.DNSOrTLSTimeoutOf(e.err), ErrNoAnswer).Error()
	}
	return fault.ErrUnavailable.Error() + ": " + text
}

func (e *unavailableError) Is(target error) bool {
	return target == fault.ErrUnavailable || target == fault.ErrRefused && isPermanentRefusal(e.err)
}

// isPermanentRefusal reports whether the server will return the same error until somebody changes
// the program or the server's settings.
func isPermanentRefusal(err error) bool {
	r := reply.FromError(err)
	return r.IsReply() && !r.MayBeTemporary() && !conn.IsRetryableLoginRefusal(err) || conn.IsUnsafeServer(err)
}

// MarkIfPermanentRefusal makes a permanent refusal during Open match ErrUnavailable and ErrRefused.
// It returns other errors unchanged.
func MarkIfPermanentRefusal(err error) error {
	if isPermanentRefusal(err) {
		return fault.Marked(err, &unavailableError{err})
	}
	return err
}

func (e *unavailableError) Unwrap() error {
	if fault.IsEndOfContext(e.err) {
		return conn.DNSOrTLSTimeoutOf(e.err)
	}
	return e.err
}

// DeadlineBeforeReply reports whether err says that a request's context ended before the reply.
func DeadlineBeforeReply(err error) bool {
	failed, ok := errors.AsType[*unavailableError](err)
	return ok && fault.IsEndOfContext(failed.err)
}

// RequestTimedOut reports whether a request's context or a network timeout has ended the request.
func RequestTimedOut(err error) bool {
	failed, ok := errors.AsType[*unavailableError](err)
	return ok && (fault.IsEndOfContext(failed.err) || conn.IsTimeout(failed.err))
}

// AdviceChooseAnotherName is the advice for a name whose key holds other data.
const AdviceChooseAnotherName = "choose a different name"

// AdviceUseSameLockKind is the advice for a name whose key holds a lock of another kind. It
// suggests that kind first, because a lock with another name would not exclude that lock's users.
const AdviceUseSameLockKind = "the name is in use by a different kind of lock; use the same kind to share that lock, or, for unrelated work, " +
	AdviceChooseAnotherName

// ToCallerError turns the error of a request into the error for the caller. It adds the sentinel
// that callers test for, and advice where there is any.
func ToCallerError(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, rueidis.ErrClosing) || errors.Is(err, pubsub.ErrClosed) {
		return fault.ErrClosed
	}
	switch r := reply.FromError(err); r.Kind {
	case reply.OtherLockKind:
		if r.FoundNonLockHash() {
			return fmt.Errorf("%w: %w; "+AdviceChooseAnotherName, fault.ErrWrongType, err)
		}
		return fmt.Errorf("%w: %w; "+AdviceUseSameLockKind, fault.ErrWrongType, err)
	case reply.WrongType:
		return fmt.Errorf("%w: the key exists and holds other data (check it with TYPE): %w; "+AdviceChooseAnotherName,
			fault.ErrWrongType, fault.Reworded(r.WrongTypeText(), err))
	case reply.GroupReentry:
		return fmt.Errorf("%w: %w", fault.ErrReentry, err) // package grouped says which value
	case reply.CrossSlot:
		return fmt.Errorf("%w: its keys are in different cluster slots: %w", fault.ErrBadName, err)
	}
	var request *requestError
	switch {
	case errors.Is(err, fault.ErrUnavailable): // the error was converted before
		return err
	case errors.As(err, new(*pubsub.RefusedError)): // this error has its own advice
		return &unavailableError{err}
	case !errors.As(err, &request):
		return err
	}
	switch reply.FromError(err).Kind {
	case reply.Forbidden:
		return &unavailableError{fmt.Errorf("the server's ACL denied the request; "+
			"grant access to the lock's key, the keys redisson_*, the channels &redisson_* and the commands in docs/operations.md, "+
			"or, for a tenant, use the narrower rule on that page: %w", request.err)}
	case reply.UnknownCommand:
		return &unavailableError{fmt.Errorf("the server lacks a command that locks need; "+
			"compare its rename-command lines with the commands in docs/operations.md: %w", request.err)}
	case reply.ReadOnly:
		return &unavailableError{fmt.Errorf("the server is a replica; if it remains a replica, use its master's address: %w", request.err)}
	default:
		return &unavailableError{request.err}
	}
}

// AddStringLockAdvice adds advice to the error of a lock's acquisition, if the key may be a lock of
// another library. Semaphores and latches get no such advice, because their own keys are strings.
func AddStringLockAdvice(err error) error {
	if !errors.Is(err, fault.ErrWrongType) {
		return err
	}
	switch r := reply.FromError(err); {
	case r.FoundStringWithTTL():
		return fmt.Errorf("%w (this string may be a ShedLock or Spring Integration lock, which uses a different protocol and "+
			"cannot be shared; for a redsync or redislock lock, see Config.WaitForStringLocks)", err)
	case r.Kind == reply.WrongType: // only the plain lock's script looks for a string with a TTL
		return fmt.Errorf("%w (if the key is another library's lock, see Config.WaitForStringLocks)", err)
	default:
		return err
	}
}

// CertainlyHadNoEffect reports whether a failed request certainly had no effect. All other failed
// requests are in doubt: a lost reply proves nothing, and a script that fails half-way has run its
// first half.
func CertainlyHadNoEffect(err error) bool {
	return conn.IsNotSent(err) || reply.FromError(err).CertainlyHadNoEffect()
}

// KeyHoldsOtherData reports whether err means that the key holds other data or another kind of
// lock. The owner then holds nothing there.
func KeyHoldsOtherData(err error) bool {
	kind := reply.FromError(err).Kind
	return kind == reply.WrongType || kind == reply.OtherLockKind
}

// Retryable reports whether the same request can succeed later. The result is false for a permanent
// refusal, such as a wrong type, a missing permission, a wrong password or an unknown command.
func Retryable(err error) bool {
	if !IsFailedRequest(err) || errors.Is(err, rueidis.ErrClosing) {
		return false
	}
	r := reply.FromError(err)
	return !r.IsReply() || r.Retryable() || conn.IsRetryableLoginRefusal(err)
}

// ConnectionBroke reports whether a request failed because an established connection broke, or
// because the master is being replaced. A retry gets a new connection or master, and so needs no
// back-off.
func ConnectionBroke(err error) bool {
	if replication.AwaitsReplicas(err) {
		return replication.FailingOver(err)
	}
	return Retryable(err) && conn.IsBrokenConn(err)
}

// JoinWithOutageErr combines the reason why a call has stopped with the outage that kept the call
// from its lock. If the server did not answer until the wait limit, the result is not
// ErrNotAcquired, because the lock may have been free.
func JoinWithOutageErr(stopReason, outageErr error) error {
	switch {
	case stopReason == nil || outageErr == nil:
		return stopReason
	case errors.Is(stopReason, fault.ErrNotAcquired) && errors.Is(outageErr, fault.ErrWaitExpired):
		return ToCallerError(outageErr)
	case errors.Is(stopReason, fault.ErrNotAcquired):
		return fault.Marked(fmt.Errorf("the wait ended: %w", ToCallerError(outageErr)), fault.ErrWaitExpired)
	default:
		return fmt.Errorf("%w (previous error: %w)", stopReason, ToCallerError(outageErr))
	}
}

// ErrGrantTooLate means that a grant arrived after its validity had already expired.
var ErrGrantTooLate error = &unavailableError{errors.New("the server took too long to respond for the lease to be trusted; use a longer lease")}

// WrapUnconfirmedRelease returns the caller's error for a failed release that may not have reached
// the server.
func WrapUnconfirmedRelease(err error) error {
	return fmt.Errorf("the server did not confirm the release; retrying in the background: %w", ToCallerError(err))
}
