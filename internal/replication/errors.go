package replication

import (
	"errors"
	"fmt"
	"time"
)

// ErrNotReplicated is wrapped by the error of a write that does not count. The caller must give a
// grant back.
var ErrNotReplicated = errors.New("lock not replicated")

// ErrRerouted says that another master was named while a request waited to be sent.
var ErrRerouted = errors.New("the server is not the master any more")

// errDemoted says that the server stopped being a master while its replicas were waited for. It may
// have granted the lock, or not, and another server is asked next.
var errDemoted = errors.New("the server stopped being the master while its replicas were waited for")

// unreplicatedError is an [ErrNotReplicated] that can pass by itself.
type unreplicatedError struct {
	why      string
	failover bool // another master is about to be named
}

var (
	errFailover error = &unreplicatedError{"a failover is under way", true}
	errPromoted error = &unreplicatedError{"a replica has become a master", true}
	errUnbacked error = &unreplicatedError{why: "a replica does not answer, and no majority confirms the master"}
	errSilent   error = &unreplicatedError{why: "the master has lost a replica, which does not say what has become of it"}
)

// errOutnumbered is errUnbacked where the sentinels that are alive would be enough by themselves.
var errOutnumbered = fmt.Errorf("%w (sentinels that were removed count until SENTINEL RESET)", errUnbacked)

func (e *unreplicatedError) Error() string { return ErrNotReplicated.Error() + ": " + e.why }
func (e *unreplicatedError) Unwrap() error { return ErrNotReplicated }

// AwaitsReplicas says whether a write has not counted for a reason that can pass: replicas are
// late, or it is not known yet what has become of one.
func AwaitsReplicas(err error) bool {
	var e *unreplicatedError
	return errors.As(err, &e)
}

// FailingOver says whether a write has not counted because its master is being replaced.
func FailingOver(err error) bool {
	var e *unreplicatedError
	return errors.As(err, &e) && e.failover
}

func tooFew(have, of, least int, within time.Duration) error {
	return &unreplicatedError{why: fmt.Sprintf("%d of %d replicas acknowledged it within %v (at least %d must)", have, of, within, least)}
}
