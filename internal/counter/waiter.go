package counter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// invitedAtOnce bounds how many waiters one grant wakes. Each of them can wake as many again.
const invitedAtOnce = 256

// waiter is one call of Await. It is a wait.Call.
type waiter struct {
	Wish
	counter  *Counter
	caller   context.Context
	began    time.Duration
	waiting  wait.Waiter[*waiter]
	owner    wait.Owner[*waiter]
	unset    bool          // at its last refusal the semaphore had no counter
	reserves bool          // it may have a reservation in Redis
	trip     time.Duration // of its grant

	// Guarded by the session's mutex.

	turn       invitation
	passedOver bool // at its last refusal the permits were free, but reserved
}

// invitation says why a waiter need not be the first of its queue.
type invitation uint8

const (
	inOrder  invitation = iota
	atOnce              // nobody before it was refused
	invited             // a grant has left permits for it
	unneeded            // another waiter has seen the latch open
)

// Await waits for a wish, and reports the events of an acquisition. After an error nothing is
// taken: what the server may have granted is given back.
func (c *Counter) Await(ctx context.Context, wish Wish) error {
	if c.Session == nil {
		return c.invalid
	}
	w := &waiter{Wish: wish, counter: c, caller: ctx, began: c.Session.Now()}
	err := fault.Describe(w.admitAndRun())
	if err != nil {
		w.report(event.NotAcquired, err)
		return err
	}
	w.report(event.Acquired, nil)
	return nil
}

func (c *Counter) waitKey(permits int) wait.Key {
	return wait.Key{Name: c.Keys.Counter, Kind: c.Kind, Owner: int64(permits)}
}

func (w *waiter) admitAndRun() (err error) {
	c := w.counter
	if c.invalid == nil && w.caller.Err() != nil {
		return fault.EndOf(w.caller)
	}
	if err = c.begin(w.caller, w.Wait); err != nil {
		return err
	}
	defer c.end()
	if w.Wait > 0 { // a part of it may have passed until the client was connected
		w.Wait = max(min(w.Wait, config.MaxLease)-(c.Session.Now()-w.began), 1)
	}
	w.waiting.Begin(w.caller, c.part.waiters, w, wait.Terms[*waiter]{
		Key: c.waitKey(w.Permits), Owner: &w.owner, Wait: w.Wait,
		Turns: w.Permits > 0, NoLinger: true, // so that a release counts waiters only
	})
	defer w.waiting.End()
	err = errPanicked // stays so when a caller's code panics
	defer func() { err = w.finish(err) }()
	if w.Wait == 0 {
		return w.waiting.TryOnce()
	}
	return w.lastAttempt(w.waiting.Wait())
}

var errPanicked = errors.New("the call has panicked")

// lastAttempt is for a wait limit that has ended while the permits were free, but reserved.
func (w *waiter) lastAttempt(end error) error {
	if !errors.Is(end, fault.ErrNotAcquired) || w.waiting.Unwanted() != nil || !w.waitsForAReservation() {
		return end
	}
	if w.ask(lua.Reservation{ID: w.Owner.String(), Age: -1}).Result == wait.Done {
		return nil
	}
	return end
}

// waitsForAReservation also looks at the first waiter, since those behind it do not ask.
func (w *waiter) waitsForAReservation() bool {
	w.counter.Session.Mu.Lock()
	defer w.counter.Session.Mu.Unlock()
	first, _ := w.counter.part.waiters.EndsLocked(w.counter.waitKey(w.Permits))
	return w.passedOver || first != nil && first.Call.passedOver
}

// finish leaves the queue, gives back what a failed call may have, and completes its error.
func (w *waiter) finish(err error) error {
	if w.waiting.Queued() {
		w.waiting.Leave(err)
	}
	if err == nil {
		return nil
	}
	c := w.counter
	if w.reserves {
		id := w.Owner.String()
		c.Later("ending a reservation", reservedFor, func(limit context.Context) error {
			_, err := session.Call(limit, c.Session, lua.SemaphoreWithdraw(c.Keys, id, c.Publish()))
			return err
		}, nil)
	}
	c.awaitBriefly(w.waiting.Context(), w.Taker.Abandon())
	switch end := w.waiting.Ended(); {
	case end != nil && fault.FromServer(err):
		return fault.EndedBecauseOf(end, err)
	case w.unset && errors.Is(err, fault.ErrNotAcquired):
		return fmt.Errorf("%w: %s", err, neverSet)
	default:
		return err
	}
}

const neverSet = "the semaphore has no permits yet; somebody must call TrySetPermits"

// Attempt is part of wait.Call.
func (w *waiter) Attempt() wait.Outcome {
	if o, admitted := w.admit(); !admitted {
		return o
	}
	r := lua.Reservation{Age: -1} // a single attempt leaves nothing to others
	if w.Wait != 0 {
		r = w.reservation(w.counter.Session.Now() - w.began)
	}
	w.reserves = w.reserves || r.For > 0
	return w.ask(r)
}

func (w *waiter) admit() (o wait.Outcome, admitted bool) {
	w.counter.Session.Mu.Lock()
	defer w.counter.Session.Mu.Unlock()
	if w.turn == unneeded {
		return wait.Outcome{Result: wait.Done}, false
	}
	if !w.waiting.Queued() {
		first, last := w.counter.part.waiters.EndsLocked(w.counter.waitKey(w.Permits))
		if first == nil || w.Permits == 0 || first.Call.turn != inOrder && last.Call.turn != inOrder {
			w.turn = atOnce
		}
	}
	return w.waiting.AdmitLocked()
}

func (w *waiter) ask(r lua.Reservation) wait.Outcome {
	s := w.counter.Session
	sent := s.Now()
	answer, err := w.Taker.Ask(&w.waiting.Limit, r)
	if err == nil && !answer.Acquired {
		return w.refused(answer, sent)
	}
	if err == nil {
		err = w.waiting.Unwanted()
	}
	if err == nil {
		err = w.Taker.Accept()
	}
	if err != nil {
		return wait.Failure(err)
	}
	w.granted(answer, sent)
	return wait.Outcome{Result: wait.Done}
}

func (w *waiter) refused(answer lua.Grant, sent time.Duration) wait.Outcome {
	s := w.counter.Session
	s.Mu.Lock()
	if w.turn != unneeded {
		w.turn = inOrder
	}
	w.passedOver = w.Permits > 0 && answer.Count.Value >= int64(w.Permits)
	s.Mu.Unlock()
	w.unset = answer.Count.Missing
	ttl := answer.TTL
	if answer.Count.Missing {
		ttl = -time.Millisecond
		if w.Wait != 0 {
			w.counter.part.neverSet.Do(func() {
				s.Log.Warn("a call waits, and "+neverSet+"; other such cases are not logged", "name", w.counter.Name)
			})
		}
	} else if w.Permits > 1 && (ttl < 0 || ttl > reservedFor/3) {
		ttl = reservedFor / 3
	}
	return wait.Outcome{Result: wait.Busy, TTL: ttl, Sent: sent}
}

// granted leaves the queue, and lets those go on for whom the answer is good news too.
func (w *waiter) granted(answer lua.Grant, sent time.Duration) {
	s := w.counter.Session
	s.Mu.Lock()
	defer s.Mu.Unlock()
	now := s.Now()
	w.trip = now - sent
	w.waiting.GrantedLocked(now)
	switch {
	case w.turn == atOnce: // if each of these looked at all others, a crowd would take quadratic time
	case w.Permits == 0:
		for other := range w.waiting.OthersLocked() {
			if other.Call.turn == inOrder && other.Call.began <= sent { // it was open while that one waited
				other.Call.turn = unneeded
				other.WakeLocked()
			}
		}
	default:
		w.inviteLocked(min(answer.Count.Value/int64(w.Permits), invitedAtOnce))
	}
	w.waiting.LeaveLocked(nil)
}

func (w *waiter) inviteLocked(room int64) {
	for other := range w.waiting.OthersLocked() {
		if room <= 0 {
			return
		}
		room--
		if other.Call.turn == inOrder {
			other.Call.turn = invited
			other.WakeLocked()
		}
	}
}

// RightLocked is part of wait.Call.
func (w *waiter) RightLocked() wait.Right {
	if w.turn == inOrder {
		return wait.InOrder
	}
	return wait.Invited
}

// AfterRefusal is part of wait.Call.
func (*waiter) AfterRefusal() bool { return false }

// ExpectsOfferLocked is part of wait.Call. Permits always pass through Redis.
func (*waiter) ExpectsOfferLocked() <-chan struct{} { return nil }

// Channel is part of wait.Call.
func (w *waiter) Channel() string { return w.counter.Keys.Channel }

// Standing is part of wait.Call.
func (w *waiter) Standing() session.Standing {
	s, outer := w.counter.Session, ownership.HeldLocks(w.caller)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.StandingLocked(outer)
}

// Report is part of wait.Call.
func (w *waiter) Report(k event.Kind) { w.report(k, nil) }

func (w *waiter) report(k event.Kind, err error) {
	if c := w.counter; c.Session.Events.Wants(k) {
		c.Session.Events.Report(event.Event{
			Kind: k, Context: w.caller, Lock: c.Name, LockKind: c.Kind, Owner: w.Owner,
			Took: c.Session.Now() - w.began, RoundTrip: w.trip, Err: err,
		})
	}
}
