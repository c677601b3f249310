package engine

import (
	"context"
	"iter"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// witness is a Hold in the role of a session.Witness, whose presence in Redis rules out a flush.
type witness Hold

var _ session.Checker = (*Engine)(nil)

// WitnessesLocked implements session.Checker: it yields one hold of each owner.
func (e *Engine) WitnessesLocked() iter.Seq[session.Witness] {
	return func(yield func(session.Witness) bool) {
		for o := range e.ownerStates.all() {
			if len(o.holds) > 0 && !yield((*witness)(o.holds[0])) {
				return
			}
		}
	}
}

func (w *witness) Key() string { return w.lock.Key }

func (w *witness) StoredSinceLocked() (since clock.Instant, live bool) {
	return w.ownerState.storedSince, w.Why == nil
}

func (w *witness) Read(ctx context.Context) (present bool, by *topology.Node, err error) {
	e, o := w.lock.Engine, w.ownerState
	e.mu.Lock()
	defer e.mu.Unlock()
	call := o.inspectCallLocked()
	var state luacall.State
	e.mu.Without(func() { state, by, err = session.CallAndNode(ctx, e.session, e.session.Timeouts.Command, call) })
	return err == nil && !o.missingInLocked(state), by, err
}
