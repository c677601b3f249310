package wait

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// A leftover is what a failed call of this client may still have on the server, such as a grant
// whose reply was lost. The server refuses others because of it, although nobody works under it.

var errLeftover = fault.OfRequest(errors.New("an earlier call of this client may still have it, and its release is not confirmed yet"))

// leftovers are those of one client. Each has a channel that is closed when it is gone, and a
// number, so that a call need not wait for those that came after it.
type leftovers struct {
	byName map[string]map[<-chan struct{}]uint64
	last   uint64
}

// AddLeftoverLocked notes a leftover under a name. RemoveLeftoverLocked must follow.
func (qs *Queues[C]) AddOrphanLocked(name string, gone <-chan struct{}) {
	l := &qs.leftovers
	if l.byName == nil {
		l.byName = make(map[string]map[<-chan struct{}]uint64)
	}
	if l.byName[name] == nil {
		l.byName[name] = make(map[<-chan struct{}]uint64)
	}
	if l.byName[name][gone] == 0 {
		l.last++
		l.byName[name][gone] = l.last
	}
}

// RemoveLeftoverLocked comes before gone is closed. It does nothing if that is no leftover's.
func (qs *Queues[C]) RemoveOrphanLocked(name string, gone <-chan struct{}) {
	all := qs.leftovers.byName
	delete(all[name], gone)
	if len(all[name]) == 0 {
		delete(all, name)
	}
}

// noteLeftoversLocked comes before each request. It finds out whether a leftover is still there
// that is older than the call.
func (w *Waiter[C]) noteLeftoversLocked() {
	if w.queue == nil {
		w.lastLeftover = w.queues.leftovers.last
	}
	if w.nextLeftoverLocked() == nil {
		w.lastLeftover = 0
	}
}

// behindLeftover says whether the last refusal may have come from a leftover.
func (w *Waiter[C]) behindLeftover() bool { return w.lastLeftover != 0 }

// hurryFirst has the first waiter ask again if its refusal proved nothing because of leftovers, and
// these are gone. It would sleep on, and those behind it would take that for a silent server.
func (w *Waiter[C]) hurryFirst() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if first := w.queue.first; first.behindLeftover() && first.nextLeftoverLocked() == nil {
		first.wakeLocked()
	}
}

// awaitLeftovers waits until the leftovers are gone that are older than the call, for one command
// timeout at most.
func (w *Waiter[C]) awaitLeftovers(ctx context.Context) error {
	// A derived context would read ctx from its timer's goroutine, maybe after the call is over.
	limit := time.NewTimer(w.session.Timeouts.Command)
	defer limit.Stop()
	for {
		w.session.Mu.Lock()
		gone := w.nextLeftoverLocked()
		w.session.Mu.Unlock()
		if gone == nil {
			return nil
		}
		select {
		case <-gone:
		case <-w.shut():
			return fault.ErrClosed
		case <-limit.C:
			return errLeftover
		case <-ctx.Done():
			return errLeftover
		}
	}
}

func (w *Waiter[C]) nextLeftoverLocked() <-chan struct{} {
	if !w.behindLeftover() {
		return nil
	}
	for gone, number := range w.queues.leftovers.byName[w.params.Key.Name] {
		if number <= w.lastLeftover {
			return gone
		}
	}
	return nil
}
