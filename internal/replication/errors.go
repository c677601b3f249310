package replication

import (
	"errors"
	"fmt"
	"time"
)

// ErrNotReplicated means that a write could not be confirmed, so a failover may undo it. If the
// write has granted a lock, the caller must release that lock.
var ErrNotReplicated = errors.New("lock not replicated")

// ErrRerouted means that a request's key got another master while the request waited to be sent.
var ErrRerouted = errors.New("the server is not the master any more")

// errDemoted means that the server stopped being a master during WAIT. The lock may or may not have
// been granted, and the next attempt goes to another server.
var errDemoted = errors.New("the server stopped being the master while its replicas were waited for")

// unreplicatedError is an [ErrNotReplicated] with a temporary cause.
type unreplicatedError struct {
	why      string
	failover bool // the master is being replaced
}

var (
	errFailover      error = &unreplicatedError{"a failover is under way", true}
	errPromoted      error = &unreplicatedError{"a replica has become a master", true}
	errUnbacked      error = &unreplicatedError{why: "a replica does not answer, and no majority confirms the master"}
	errReplicaSilent error = &unreplicatedError{why: "the master has lost a replica, which does not say what has become of it"}
)

// errStaleSentinels is errUnbacked with advice, for the case that the master would have enough
// votes if the silent sentinels were removed.
var errStaleSentinels = fmt.Errorf("%w (sentinels that were removed count until SENTINEL RESET)", errUnbacked)

func (e *unreplicatedError) Error() string { return ErrNotReplicated.Error() + ": " + e.why }
func (e *unreplicatedError) Unwrap() error { return ErrNotReplicated }

// AwaitsReplicas reports whether err means that a write was not confirmed for a temporary reason,
// such as a slow replica, or a missing replica that may have been promoted.
func AwaitsReplicas(err error) bool {
	var e *unreplicatedError
	return errors.As(err, &e)
}

// FailingOver reports whether err means that a write was not confirmed because its master is being
// replaced.
func FailingOver(err error) bool {
	var e *unreplicatedError
	return errors.As(err, &e) && e.failover
}

func tooFewAcks(have, of, least int, within time.Duration) error {
	return &unreplicatedError{why: fmt.Sprintf("%d of %d replicas acknowledged it within %v (at least %d must)", have, of, within, least)}
}
