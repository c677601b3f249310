package semaphore

import (
	"context"
	"iter"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// witness is a hold in the role of a session.Witness, whose presence in Redis rules out a flush.
type witness hold

var _ session.Checker = (*watchdog)(nil)

// WitnessesLocked is part of session.Checker.
func (w *watchdog) WitnessesLocked() iter.Seq[session.Witness] {
	return func(yield func(session.Witness) bool) {
		for h := range w.holds {
			if !yield((*witness)(h)) {
				return
			}
		}
	}
}

func (w *witness) Key() string { return (*hold)(w).key() }

func (w *witness) StoredSinceLocked() (since clock.Instant, live bool) {
	return w.storedSince, w.Why == nil
}

// Read reads the sorted set alone in a cluster, where the counter can be on another node while a
// slot moves. Elsewhere the counter stays the first key, by which a proxy may choose the server.
func (w *witness) Read(ctx context.Context) (present bool, by *topology.Node, err error) {
	c := w.semaphore.counter()
	s, keys := c.Session, c.Keys
	if s.Servers.Clustered() {
		keys.Counter = keys.Permits
	}
	left, by, err := session.CallAndNode(ctx, s, s.Timeouts.Command, luacall.PermitsCheck(keys, []string{w.ids}, s.Wall()))
	return err == nil && left[0] > 0, by, err
}
