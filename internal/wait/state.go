package wait

import "github.com/redlatch/redlatch/internal/session"

// State is where a waiter is with regard to offers. The package comment has a drawing.
type State uint8

// The states of a waiter.
const (
	StateWaiting        State = iota // it asks, sleeps, or stands behind others
	StateHandOffPending              // an offer to it is under way
	StateHandedOff                   // an offer has succeeded, and the call has not collected that yet
	StateGone                        // the call takes nothing any more
)

// setStateLocked is the only writer of the state. Nothing brings back a waiter that is gone, and
// one that has left its queue waits no more.
func (w *Waiter[C]) setStateLocked(to State) {
	if w.state == StateGone || to == StateWaiting && w.queue == nil {
		to = StateGone
	}
	w.state = to
}

// StateLocked is the state now.
func (w *Waiter[C]) StateLocked() State { return w.state }

// OfferLocked begins an offer to a waiter that is Waiting. EndOfferLocked must follow.
func (w *Waiter[C]) BeginHandOffLocked() { w.setStateLocked(StateHandOffPending) }

// EndOfferLocked lets the waiter go on. served must be false if the waiter is Gone.
func (w *Waiter[C]) EndHandOffLocked(served bool) {
	if served {
		w.setStateLocked(StateHandedOff)
	} else {
		w.setStateLocked(StateWaiting)
	}
	w.wakeLocked() // also without success: it may have dropped out of a queue in Redis
}

// CollectLocked returns true once for each offer that has succeeded.
func (w *Waiter[C]) CollectLocked() (served bool) {
	if served = w.state == StateHandedOff; served {
		w.setStateLocked(StateWaiting)
	}
	return served
}

// Leave ends the waiting, with the error of Wait. If an offer is under way, it waits for that until
// the call's requests end. Afterwards the waiter is Served or Gone.
func (w *Waiter[C]) Leave(err error) {
	if w.Err() != nil || aboutOwner(err) {
		err = nil // it is about this call or its owner, and not about those behind it
	}
	if w.leave(err) != StateHandOffPending {
		return
	}
	for {
		select {
		case <-w.awake:
			if w.leave(nil) != StateHandOffPending {
				return
			}
		case <-w.Requests.Done():
			w.giveUpOffer()
			return
		}
	}
}

// leave leaves the queue, if that is still to do, and returns the state after that.
func (w *Waiter[C]) leave(err error) State {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.LeaveLocked(err)
	if w.state == StateHandOffPending && w.awake == nil { // a caller's code has panicked in the first attempt
		w.awake = make(chan struct{}, 1)
	}
	return w.state
}

func (w *Waiter[C]) giveUpOffer() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if w.state == StateHandOffPending {
		w.setStateLocked(StateGone)
	}
}

// wakeLocked makes the waiter look again whether it can go on.
func (w *Waiter[C]) wakeLocked() {
	w.woken = true
	session.Notify(w.awake)
}
