package redlatch

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/event"
)

// Observer gets what happens to the locks of a client, in order and from one goroutine. Observe may
// use locks, but must not close or shut down the client. Up to 4096 events wait for a slow
// Observer. Then new ones are dropped, losses last, and the log says how many. So an Observer never
// delays a lock. Observe can run after the call has returned, so implement [CapturingObserver] to
// read the values of a call's context.
//
// The modules observe/prometheus and observe/otel have Observers for metrics and traces.
type Observer interface {
	Observe(Event)
}

// CapturingObserver is an Observer that needs values of the callers' contexts, such as a trace.
// Observe runs after the call has returned, and a framework such as gin has reused the context for
// another request by then.
type CapturingObserver interface {
	Observer
	// Capture is called during each call that has events, in the caller's goroutine, and can be
	// called more than once. It returns a context with what the observer needs of ctx, and without a
	// reference to ctx. [Event.Captured] returns that for the events of the call and its hold. Capture
	// must be quick, and safe for concurrent use. After nil or a panic, the context is an empty one.
	Capture(ctx context.Context) context.Context
}

// observers are those of one client.
type observers []Observer

// with adds an observer, unless it is there already: it would count everything twice.
func (all observers) with(v Observer) observers {
	if reflect.ValueOf(v).Comparable() && slices.Contains(all, v) {
		return all
	}
	return append(all, v)
}

// capture returns what each observer takes from a context. It is nil for those that take nothing.
func (all observers) capture(ctx context.Context) []context.Context {
	taken := make([]context.Context, len(all))
	for i, v := range all {
		if v, captures := v.(CapturingObserver); captures {
			taken[i] = captureBy(v, ctx)
		}
	}
	return taken
}

func captureBy(v CapturingObserver, ctx context.Context) (taken context.Context) { //nolint:revive // ctx is the object, and governs nothing
	defer func() {
		if recover() != nil || taken == nil { // an observer never fails a lock
			taken = context.Background()
		}
	}()
	return v.Capture(ctx)
}

func (all observers) observe(e event.Event) { all.observeFrom(0, e) }

// observeFrom calls each observer from the one at index i. The later ones are deferred, so that
// they get the event also when an earlier one panics or ends the goroutine.
func (all observers) observeFrom(i int, e event.Event) {
	if i+1 < len(all) {
		defer all.observeFrom(i+1, e)
	}
	seen := newEvent(e)
	var taken []context.Context
	seen.Context, taken = e.Contexts()
	if i < len(taken) && taken[i] != nil {
		seen.Context = &withCaptured{seen.Context, taken[i]}
	}
	all[i].Observe(seen)
}

// EventKind says what happened.
type EventKind int

// The kinds of events. Each Lock or TryLock reports EventAcquired or EventNotAcquired when it
// returns. So do Resume, the Acquire of a semaphore and the Wait of a countdown latch, but the last
// two bring no hold. Each hold reports EventReleased or EventLost; Detach counts as a release.
const (
	// EventWaiting: a call begins to wait, because the lock is taken or the server has failed.
	EventWaiting = EventKind(event.Waiting)
	// EventWoken: a message or a new subscription has woken the waiting call, which asks the server
	// again. A call also wakes when it waits for a fair lock and expects no hand-off any more.
	EventWoken = EventKind(event.Woken)
	// EventAcquired: a Lock or TryLock succeeded after the time Took.
	EventAcquired = EventKind(event.Acquired)
	// EventNotAcquired: it returned Err after the time Took.
	EventNotAcquired = EventKind(event.NotAcquired)
	// EventHandedOff: a release gave the lock directly to the waiting call of the new Owner in the
	// same client. EventAcquired follows.
	EventHandedOff = EventKind(event.HandedOff)
	// EventReleased: Unlock returned Err (nil on success), for a hold that lasted the time Took.
	EventReleased = EventKind(event.Released)
	// EventLost: a hold was lost before its release, for the reason Err. ErrClosed says that the
	// client was closed.
	EventLost = EventKind(event.Lost)
	// EventRenewed: the watchdog renewed the lock's lease.
	EventRenewed = EventKind(event.Renewed)
	// EventRenewalFailed: the watchdog could not renew the lease, for the reason Err. It tries
	// again while the lock can be trusted. A renewal counts as failed as soon as its timeout has
	// passed, and EventRenewed follows if it still succeeds.
	EventRenewalFailed = EventKind(event.RenewalFailed)
	// EventHeldLong: a hold has lasted the time Took, which is longer than config.Config.LongHold.
	EventHeldLong = EventKind(event.HeldLong)
	// EventSubscriptionLost: the connection for the messages of Server was lost while calls waited,
	// for the reason Err. Until the next one works, they find a free lock only by asking.
	EventSubscriptionLost = EventKind(event.SubscriptionLost)
	// EventSubscriptionBack: there is such a connection again, after the time Took. This event does
	// not come if the calls have returned before.
	EventSubscriptionBack = EventKind(event.SubscriptionBack)
	// EventLayoutChanged: some locks have another master now, or their single server has restarted.
	EventLayoutChanged = EventKind(event.LayoutChanged)
	// EventCounted: a call that changes a semaphore or a countdown latch without a hold, such as
	// Release or CountDown, returned Err (nil on success) after the time Took.
	EventCounted = EventKind(event.Counted)
	// EventMultiLock: the Lock or TryLock of a multi-lock returned Err (nil on success) after the time
	// Took. LockKind is "multi", and Name is that of the first member. Of the clients whose members
	// were tried, the first with an observer reports this event.
	EventMultiLock = EventKind(event.MultiLock)
	// EventHeldBack: a call begins to wait in the client, because too many requests to its server are
	// in flight. See config.LoadShedding.
	EventHeldBack = EventKind(event.Throttled)
	// EventShed: a call has left its lock's queue, because too little time is left for its work.
	// EventNotAcquired follows when its deadline expires.
	EventShed = EventKind(event.Shed)
	// EventCutOff: a call has spent most of its time waiting for a lock that changes hands, and its
	// deadline has then expired during the hold, after the time Took. EventReleased follows.
	EventCutOff = EventKind(event.CutOff)
)

// Cause is the client's diagnosis of a failed call. It is meant for metrics and alerts, and can be
// wrong for a single call, as in the first seconds of an outage.
type Cause string

// The causes of failed calls.
const (
	// CauseSlowServer: Redis answers, but too late. The server is overloaded, or the route is slow.
	CauseSlowServer = Cause(event.SlowServer)
	// CauseHotLock: the lock changes hands, but the call's turn did not come in time.
	CauseHotLock = Cause(event.HotLock)
	// CauseHeldLock: the lock was taken, and the client has seen no release. The lock may be stuck.
	CauseHeldLock = Cause(event.HeldLock)
	// CauseOutage: Redis does not answer, or refuses the request.
	CauseOutage = Cause(event.Outage)
)

// String is the kind in words.
func (k EventKind) String() string { return event.Kind(k).String() }

// Event is one thing that happened to a lock, or to a server. Fields that do not concern its kind
// are zero.
type Event struct {
	Kind EventKind
	Time time.Time // when it happened

	// Context is the one given to Lock or TryLock, for its values such as a trace. It may be
	// cancelled, or serve another request by now: see [CapturingObserver]. For renewals and servers it
	// is an empty context.
	Context context.Context

	LockKind string // such as "plain"; also "semaphore", "permits" (which expire) and "countdown"
	Name     string // of the lock
	Owner    Owner  // who holds the lock, or wants it

	// Took is how long a call has waited, a hold has lasted, or a subscription was gone.
	Took time.Duration
	// RoundTrip is how long the server took for the request that acquired, released or renewed the
	// lock. It is 0 if the client passed the lock on without a request.
	RoundTrip time.Duration

	Lease       time.Duration // of a lost hold: the last lease,
	LastRenewal time.Time     // and when that was asked for

	Server string // the address, for a subscription
	Err    error  // why it failed or was lost; nil on success

	// Cause says why the call of an EventNotAcquired or EventMultiLock has failed. It is empty after
	// a cancellation or a wrong use, and if the call found its lock taken and did not wait.
	Cause Cause
	// Member marks an EventAcquired, EventNotAcquired or EventMultiLock of a call that a multi-lock
	// made for a member. Leave such events out to count each of the program's calls once.
	Member bool
}

// withCaptured is the Context of an event for a CapturingObserver. It still has the caller's
// values, because an observer can have inherited its Capture from one that it embeds.
type withCaptured struct {
	context.Context
	captured context.Context
}

// Captured is what the Capture of this event's observer has returned during the call. For an
// observer without Capture, and for an event without a caller, it is Context.
func (e Event) Captured() context.Context {
	if c, is := e.Context.(*withCaptured); is {
		return c.captured
	}
	return e.Context
}

// Result says in one word what Err means: "ok", "taken" (somebody else holds the lock), "canceled"
// (the caller's context was cancelled or has expired), "unavailable", "lost", "closed", "spent" (a
// ticket has expired, or was used before), or "error" for a wrong use of the lock. These are all
// words, so they are good for the label of a metric.
func (e Event) Result() string {
	for _, result := range results {
		if errors.Is(e.Err, result.err) {
			return result.word
		}
	}
	if e.Err == nil {
		return "ok"
	}
	return "error"
}

// The first match in results wins, because the error of a lost hold or a cancelled call can also
// wrap the server's error.
var results = []struct {
	err  error
	word string
}{
	{ErrLost, "lost"}, {context.Canceled, "canceled"}, {context.DeadlineExceeded, "canceled"},
	{ErrUnavailable, "unavailable"}, {ErrNotReplicated, "unavailable"}, {ErrClosed, "closed"}, {ErrNotAcquired, "taken"},
	{ErrTicketSpent, "spent"},
}

func newEvent(e event.Event) Event {
	return Event{
		Kind: EventKind(e.Kind), Time: e.Time, Owner: Owner{e.Owner}, Took: e.Took,
		RoundTrip: e.RoundTrip, Lease: e.Lease, LastRenewal: e.Renewed, Server: e.Server, Err: e.Err,
		LockKind: e.LockKind, Name: e.Lock, Cause: Cause(e.Cause), Member: e.Member,
	}
}
