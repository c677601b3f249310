package wait

import (
	"container/list"
	"context"
	"errors"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// Terms say how a call waits.
type Params[C Call] struct {
	Key      Key
	Owner    *Owner[C]
	Wait     time.Duration          // the limit; 0: a single attempt; negative: none
	MaxSleep time.Duration          // the longest sleep, if the fallback poll is too slow; else 0
	Spin     func() backoff.BackOff // set: the waiter polls instead of listening
	// Within is for a single attempt that is one of several of a waiting call: what is left of that
	// call's limit, or negative for none. Such an attempt respects the line too.
	Within time.Duration
	// Continues says that the call belongs to a multi-lock which holds other members already.
	Continues bool
	// Holds says that the call gets a hold, whose length the hold reports. See Section.
	Holds bool
	// Ranked says that the first attempt joins a queue in Redis. See arrival.go.
	Ranked bool

	List     List
	NoLinger bool // its subscription ends with the waiting, because others take a listener for a waiter
}

// Waiter is one call that may wait. It must not be copied after Begin. Methods without the suffix
// Locked are for the call's own goroutine.
type Waiter[C Call] struct {
	Call     C
	Requests session.CallContext // ends a moment after Context; no request is waited for longer

	session    *session.Session
	queues     *Queues[C]
	params     Params[C]
	caller     context.Context
	ctx        context.Context    // caller, or a child that the wait limit ends
	cancel     context.CancelFunc // of that child
	deadline   time.Time          // DeadlineOf ctx
	spin       backoff.BackOff
	polled     time.Duration          // its last pause between two polls
	refused    bool                   // the server has said that it is busy
	began, end clock.Instant          // see setTimes
	inLine     bool                   // its last attempt was that of its queue in the line
	heard      *topology.Subscription // the last one that it listened to
	credit     session.Credit         // for the next or the running attempt
	usesCredit bool                   // the running attempt was admitted with the credit
	metOwner   bool                   // another owner was in the way of an attempt
	lastLook   *time.Timer            // nil: none was planned

	trip         time.Duration // see Trip
	lastLeftover uint64        // the number of the last one before the call; 0: none of them is left

	// Guarded by the session's mutex.

	state          State
	queue          *queue[C] // nil: it is in none
	before, behind *Waiter[C]
	sibling        *Waiter[C]    // another waiter of the same owner
	awake          chan struct{} // capacity one: the call must look again whether it can go on; nil before it waits
	woken          bool          // wakeLocked was called; awaitOffer resets it
	askedLast      bool          // it has made its last attempt, see hurriesLocked
	slowAt         clock.Instant // when the answer to its open attempt is overdue; 0: there is none
	queueErr       error         // the server's error that has ended the first waiter, or errShed
	section        *Section      // nil unless the call has a deadline, and has met another owner
	arrival        *list.Element // in Queues.arrivals; only the call's goroutine changes it
	looked         bool          // it was woken for its last look
}

// Begin starts the wait limit. End must follow.
func (w *Waiter[C]) Begin(caller context.Context, qs *Queues[C], call C, params Params[C]) {
	w.Call, w.session, w.queues, w.params, w.caller, w.ctx = call, qs.session, qs, params, caller, caller
	if params.Wait > 0 {
		w.ctx, w.cancel = lifetime.WithDeadline(caller, time.Now().Add(params.Wait), nil)
	}
	w.Requests = w.session.NewCallContext(w.ctx)
	w.deadline = DeadlineOf(w.ctx)
	w.setTimes()
}

// End releases what the wait limit needs.
func (w *Waiter[C]) End() {
	w.session.ReturnUnused(&w.credit) // after a panic
	w.leaveArrivals()
	w.leaveDemand()
	w.cancelLastLook()
	w.Requests.End()
	if w.cancel != nil {
		w.cancel()
	}
}

// Context ends with the caller's context, and with the wait limit.
func (w *Waiter[C]) Context() context.Context { return w.ctx }

// Ended is why the call must not ask any more: because of Context, or because the client closes. It
// is nil if the call can go on.
func (w *Waiter[C]) Err() error { return w.endReason(w.ctx) }

// Unwanted is Ended for something that the call has got. The wait limit does not count then.
func (w *Waiter[C]) CallerErr() error { return w.endReason(w.caller) }

func (w *Waiter[C]) endReason(ctx context.Context) error {
	if ctx.Err() != nil {
		if w.caller.Err() == nil {
			return fault.ErrNotAcquired // the wait limit
		}
		return w.session.EndOf(w.caller)
	}
	if w.session.Rejects(session.ClassNewCall) && w.session.Rejects(w.Call.DrainClass()) {
		return fault.ErrClosed
	}
	return nil
}

// shut is closed when the end of the client ends the call.
func (w *Waiter[C]) shut() <-chan struct{} { return w.session.Rejecting(w.Call.DrainClass()) }

// attempt asks until the outcome is another one than Again.
func (w *Waiter[C]) attempt() Outcome {
	for {
		if err := w.Err(); err != nil { // an ended context beats a free lock
			w.session.ReturnUnused(&w.credit)
			return Failure(err)
		}
		if o := w.attemptOnce(); o.Result != Again {
			return o
		}
	}
}

// TryOnce waits for no holder, and returns fault.ErrNotAcquired if the lock is Busy. It repeats an
// attempt that says nothing about the lock, once for each of these reasons:
//
//   - the connection broke, or Call.AfterRefusal has removed the obstacle
//   - the connection broke again, and the master was replaced meanwhile
//   - what an earlier call of this client has left was in the way
func (w *Waiter[C]) TryOnce() error {
	o := w.attemptWithCredit()
	if o.Result == Busy && w.Call.AfterRefusal() || fault.ConnectionBroke(o.Err) {
		servers, key := w.session.Servers, w.params.Key.Name
		master := servers.Master(key)
		if o = w.attemptWithCredit(); fault.ConnectionBroke(o.Err) && servers.IsFormerMaster(w.ctx, key, master, nil) {
			o = w.attemptWithCredit()
		}
	}
	if o.Result == Busy && w.behindLeftover() {
		if err := w.awaitLeftovers(w.ctx); err != nil {
			return err
		}
		o = w.attemptWithCredit()
	}
	if o.Result == Done || o.Result == Failed {
		return o.Err
	}
	return fault.ErrNotAcquired
}

// Wait tries until an attempt is Done or the call must end, and sleeps between the attempts. If the
// waiter is still Queued afterwards, the call must Leave, also after a panic.
func (w *Waiter[C]) Wait() error {
	failed := w.session.NewFailures()
	for first := true; ; first = false {
		o := w.attempt()
		if o.Result == Done {
			return nil
		}
		if first {
			w.beginToWait()
		}
		err := w.after(o, &failed)
		if err == nil {
			err = w.awaitFirst()
		}
		if errors.Is(err, fault.ErrNotAcquired) {
			return w.verdict(err)
		}
		if err != nil {
			return err
		}
		w.beginAttempt()
	}
}

// beginToWait is for a call whose first attempt was not Done. Most calls never wait.
func (w *Waiter[C]) beginToWait() {
	w.Call.Report(event.Waiting)
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.JoinLocked() // the attempt may have failed before that
	w.awake = make(chan struct{}, 1)
	if w.woken {
		session.Notify(w.awake)
	}
}

// after does what must follow an attempt that was not Done. An error ends the call.
func (w *Waiter[C]) after(o Outcome, failed *session.Failures) error {
	if o.Result == Busy || o.Result == Failed {
		w.noteAnswer(o)
	}
	w.learn(o)
	if w.refused && w.Requests.Err() != nil {
		return w.Err() // the verdict says whether that is an outage
	}
	if o.Result == Busy || o.Result == Behind || o.Result == Early {
		w.joinDemand()
	}
	switch o.Result {
	case Early:
		return w.awaitOwnRelease()
	case Throttled:
		return w.afterThrottled(failed)
	case Busy:
		w.refused = true
		*failed = w.session.NewFailures()
		if !w.Call.AfterRefusal() {
			return w.sleep(o)
		}
	case Failed:
		if !failed.Backoff(w.ctx, o.Err, w.awake, w.shut()) {
			return o.Err
		}
	case Done, Again, Behind:
	}
	return nil
}

// awaitFirst waits until the call may ask the server, or the server's error has ended an earlier
// first waiter.
func (w *Waiter[C]) awaitFirst() error {
	for {
		mayAsk, priority, queueErr := w.position()
		if mayAsk || priority == Reenters || queueErr != nil {
			return queueErr
		}
		w.session.ReturnUnused(&w.credit)
		if err := w.awaitWake(); errors.Is(err, fault.ErrNotAcquired) {
			return err
		} else if err != nil {
			return w.withOutage(err)
		}
	}
}

func (w *Waiter[C]) position() (mayAsk bool, priority Priority, queueErr error) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	priority = w.Call.PriorityLocked()
	return w.mayAskLocked(priority), priority, w.queueErr
}
