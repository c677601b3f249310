package conn

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// NotSentError says that a request never left, so that nothing ran: there was no connection, the
// server did not let it in or does not answer, or too many requests were open there.
type NotSentError struct {
	Address  string
	Sentinel bool // it was asked as a sentinel, which has a log-in of its own
	Err      error
}

func (e *NotSentError) Error() string {
	cause := e.Err
	// A balancer without a server closes each new connection, and the network only says "EOF".
	if ClosedByServer(cause) && !errors.Is(cause, ErrBroken) {
		cause = explainReply(cause)
	}
	return fmt.Sprintf("nothing was sent to %s: %v", e.Address, cause)
}

// Unwrap is what the network or the server said.
func (e *NotSentError) Unwrap() error { return e.Err }

// NotSent marks an error as one after which nothing was sent to the server.
func (s *Server) NotSent(err error) error {
	return &NotSentError{s.address, s.sentinel, s.lookups.blame(err)}
}

// ErrRetired says that the server is no part of the topology any more.
var ErrRetired = errors.New("the server has left")

// EndOf gives the end of a context as an error that both names it and carries its cause.
func EndOf(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || errors.Is(cause, err) {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}

// ErrSilent is what requests fail with at once while a server is silent.
var ErrSilent = errors.New("the server does not answer")

// ErrNoAnswer is a request without an answer of which nothing else is known.
var ErrNoAnswer = errors.New("no answer in time")

// ErrBroken says that the connection broke just before a request was sent.
var ErrBroken = errors.New("the connection has ended")

// UnansweredError says that a context has ended before the answer to a request came.
type UnansweredError struct {
	error
	seat     seat          // empty when it was given back: callers can keep the error
	done     chan struct{} // closed when answered can be called
	answered func() bool
}

// Unanswered is the error for a request that goes on. answered is called after done is closed.
func Unanswered(err error, done chan struct{}, answered func() bool) error {
	return &UnansweredError{error: err, done: done, answered: answered}
}

// Unwrap is the end of the context.
func (e *UnansweredError) Unwrap() error { return e.error }

// Answered waits until the answer has come, and returns true: then the request has run, or never
// will. It returns false if that will never be known, and when limit is closed.
func (e *UnansweredError) Answered(limit <-chan struct{}) bool {
	select {
	case <-e.done:
		return e.answered()
	case <-limit:
		return false
	}
}

// TurnedAwayError is why a server closes a new connection at once, in its own words.
type TurnedAwayError struct{ Words string }

func (e *TurnedAwayError) Error() string { return e.Words }

// RestartDelayError says that a server has run for less than Config.RestartDelay.
type RestartDelayError struct{ Until time.Time }

// Error computes the time that is left, because a call can wait long before it returns the error.
func (e *RestartDelayError) Error() string {
	return fmt.Sprintf("the server has just started, and RestartDelay lets it grant nothing for another %v",
		max(time.Until(e.Until), 0).Round(time.Millisecond))
}

// AsRestartDelay returns the [RestartDelayError] that err wraps, or nil.
func AsRestartDelay(err error) *RestartDelayError {
	young, _ := errors.AsType[*RestartDelayError](err)
	return young
}
