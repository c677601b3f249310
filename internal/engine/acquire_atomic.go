package engine

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"math/rand/v2"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// docs/contributing/multi-locks.md has the reasons for the rules of this file.

const (
	// MostAtOnce bounds the locks of one script, during which the server does nothing else.
	MaxAtomicLocks = 100
	// pollFor is how long a call asks for all locks again and again, before it waits for them in turn.
	pollFor = 150 * time.Millisecond
	// shortestPause keeps a call from flooding a server that is near.
	minPollDelay = time.Millisecond
)

// ErrInTurn says that AcquireAll has left the locks to Acquire, one after the other. No caller sees
// it.
var ErrInTurn = errors.New("the locks must be taken in turn")

// errBusy is the outcome of an attempt that has met another owner or a waiter.
var errBusy = errors.New("a lock is busy")

// errThrottled is the outcome of an attempt that was not sent, because the master's window is full.
var errThrottled = errors.New("the window is full")

// allAcquisition is one call of AcquireAll.
type atomicAcquisition struct {
	engine      *Engine
	locks       []*Lock
	ownerStates []*ownerState
	params      acquire.Params
	caller      context.Context // a grant that arrives after this context has ended is released
	values      context.Context // the same without an end, for the holds and the events
	waiting     context.Context // caller, or a child that the wait limit ends
	deadline    time.Time       // of waiting; zero: none
	requests    session.CallContext
	began       clock.Instant
	credit      session.Credit

	holds     []*Hold       // set by the attempt that succeeds
	roundTrip time.Duration // of the last request; 0: none was sent
	obstacle  int           // the index of the lock that was in the way last, or 0
	awaited   *Lock         // the one that was busy first; nil: the call has not waited
}

// AcquireAll takes locks for one owner by one script: all of them, or none. A call that may wait
// polls for up to pollFor, while it holds nothing. The error is ErrInTurn if the script does not
// apply, or if the call has no locks yet and has time left. Any other error ends the call, and is
// about the lock at the index.
//
// terms.Fresh says that the caller has made the owner for this call. The holds' contexts do not end
// with ctx. All else is as in Acquire.
func AcquireAtomic(ctx context.Context, locks []*Lock, params acquire.Params) (holds []*Hold, index int, err error) {
	e := locks[0].Engine
	if e == nil || params.Note != "" || !e.isOpen() || !e.fitOneScript(locks) {
		return nil, 0, ErrInTurn
	}
	for _, l := range locks {
		if l.Usable(ctx, 0) != nil {
			return nil, 0, ErrInTurn
		}
	}
	params.Member = true
	a := &atomicAcquisition{
		engine: e, locks: locks, params: locks[0].WithDefaults(params), began: e.now(),
		caller: ctx, waiting: ctx, values: locks[0].Capture(context.WithoutCancel(ctx)),
	}
	if params.Wait > 0 {
		var cancel context.CancelFunc
		a.waiting, cancel = lifetime.WithDeadline(ctx, time.Now().Add(params.Wait), nil)
		defer cancel()
	}
	a.deadline = wait.DeadlineOf(a.waiting)
	a.requests = e.session.NewCallContext(a.waiting)
	defer a.requests.End()
	if !a.admit() {
		return nil, 0, ErrInTurn
	}
	defer a.finish()
	err = a.run()
	a.reportEnd(err)
	return a.holds, a.obstacle, err
}

// isOpen is false before the client knows its servers, and when it drains or is closed.
func (e *Engine) isOpen() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.session.StateLocked() == session.Open
}

// fitOneScript says whether these are plain locks of this client, whose keys one script can see.
func (e *Engine) fitOneScript(locks []*Lock) bool {
	if len(locks) < 2 || len(locks) > MaxAtomicLocks {
		return false
	}
	keys := make([]string, len(locks))
	for i, l := range locks {
		if l.Engine != e || !l.Kind.IsPlain() || l.Spin != nil {
			return false
		}
		keys[i] = l.Key
	}
	return e.session.Servers.AllowsMultiLockScript(keys)
}

// admit registers the call with its owner's holdings. If it returns true, finish must follow.
func (a *atomicAcquisition) admit() bool {
	e := a.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.session.AdmitLocked() != nil {
		return false
	}
	a.ownerStates = make([]*ownerState, len(a.locks))
	for i, l := range a.locks {
		a.ownerStates[i] = e.refOwnerLocked(l, a.params.Owner)
		a.ownerStates[i].fresh = false // the owner has other locks too, so none is passed on with its thread id
	}
	return true
}

func (a *atomicAcquisition) finish() {
	e := a.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range a.ownerStates {
		e.unrefOwnerLocked(o)
	}
	e.pollers.remove(a)
	e.session.FinishLocked()
}

// run polls until the locks are granted, or until the call must end or go on in turn.
func (a *atomicAcquisition) run() error {
	err := a.attempt()
	for errors.Is(err, errBusy) && a.params.Wait != 0 {
		if !a.awaitNextPoll() {
			break
		}
		err = a.attempt()
	}
	switch {
	case err == nil, errors.Is(err, ErrInTurn):
		return err
	case a.continuesInTurn(err):
		return ErrInTurn
	case errors.Is(err, errBusy):
		return a.endOfWait()
	default:
		return a.fail(err)
	}
}

// awaitNextPoll sleeps after a refusal. It returns false if the call must stop polling.
func (a *atomicAcquisition) awaitNextPoll() bool {
	e := a.engine
	if a.awaited == nil {
		a.awaited = a.locks[a.obstacle]
	}
	waited := e.now().Sub(a.began)
	budget := pollFor
	if end, limited := a.waiting.Deadline(); limited {
		budget = min(budget, (waited+time.Until(end))/4)
	}
	mean := max(a.roundTrip, minPollDelay, waited/16)
	d := mean/2 + rand.N(mean) // callers that were refused together must not come back together
	if waited+d+a.roundTrip > budget {
		return false
	}
	e.mu.Lock()
	admitted := e.pollers.add(a, a.locks[a.obstacle].Key)
	e.mu.Unlock()
	if !admitted {
		return false
	}
	wait.SignalSleep(a.caller)
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-a.waiting.Done():
	case <-e.session.Rejecting(session.ClassNewCall):
	}
	return false
}

// continuesInTurn reports whether Acquire takes over after the last attempt. Acquire has the rules
// for retries, so a waiting call leaves every error to it. A single attempt is repeated only if its
// error says nothing about the locks or the server's health.
func (a *atomicAcquisition) continuesInTurn(err error) bool {
	if a.waiting.Err() != nil {
		return false
	}
	return a.params.Wait != 0 || topology.RefusesScript(err) || fault.ConnectionBroke(err)
}

// endOfWait returns the error of a call that may wait no longer for another owner.
func (a *atomicAcquisition) endOfWait() error {
	if a.caller.Err() != nil {
		return a.engine.session.EndOf(a.caller)
	}
	return fault.ErrNotAcquired
}

// fail returns the error of a call that ends with a failed request.
func (a *atomicAcquisition) fail(err error) error {
	moment := session.WithTimeout(&a.requests, session.CancelGrace) // see acquisition.cleanUp
	defer moment.End()
	for _, o := range a.ownerStates {
		_ = a.engine.awaitResolved(moment, o)
	}
	if !fault.FromServer(err) || a.waiting.Err() == nil {
		return fault.Describe(err)
	}
	if a.awaited != nil && a.requests.Err() != nil && a.roundTrip < wait.SlowReply {
		return a.endOfWait() // the refusal before this request still counts
	}
	return fault.EndedBecauseOf(a.endOfWait(), err)
}

// attempt sends at most one request, and waits for a credit before. A call that waits for no holder
// does so for one command timeout at most.
func (a *atomicAcquisition) attempt() error {
	s := a.engine.session
	defer s.ReturnUnused(&a.credit)
	err := a.tryAcquire()
	if !errors.Is(err, errThrottled) {
		return err
	}
	params := session.CreditWait{Deadline: a.deadline, Continues: a.roundTrip > 0, Rejecting: s.Rejecting(session.ClassNewCall)}
	if a.params.Wait == 0 {
		params.GiveUpAt = time.Now().Add(s.Timeouts.Command)
	}
	for errors.Is(err, errThrottled) {
		if err = s.AwaitCredit(a.waiting, &a.credit, a.locks[0].Key, params); err == nil {
			err = a.tryAcquire()
		}
	}
	return err
}

// tryAcquire has the request slots of all locks during its request.
func (a *atomicAcquisition) tryAcquire() error {
	e := a.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := a.readyLocked(e.now()); err != nil {
		return err
	}
	if !e.session.TakeCredit(&a.credit, a.locks[0].Key, a.deadline) {
		return errThrottled
	}
	return a.requestRelocking()
}

// readyLocked returns nil if the script can decide about the locks now.
func (a *atomicAcquisition) readyLocked(now clock.Instant) error {
	e, waits := a.engine, a.params.Wait != 0
	if e.session.StateLocked() != session.Open {
		return ErrInTurn
	}
	for _, o := range a.ownerStates {
		switch {
		case len(o.holds) > 0, o.users > 1, o.requestLocked, o.inDoubt(), // the owner is at work on the lock
			o.thread != a.ownerStates[0].thread, // it has passed one of the locks on, see refHoldingLocked
			!a.params.Fresh && o.mayHaveNoteLocked(),
			e.waiters.HasOrphanLocked(o.lock.Key),
			waits && e.java.has(o.lock.Key, now),
			waits && e.waiters.OwesTurnLocked(o.lock.Key, now):
			return ErrInTurn
		}
	}
	for i, l := range a.locks {
		// Waiters enter no line while their own client has the lock.
		if waits && (e.holders.exclusive[maphash.String(holdersSeed, l.Key)] != nil || e.waiters.FirstLocked(l.waitKey(0)) != nil) {
			a.obstacle = i
			return errBusy
		}
	}
	return nil
}

// requestRelocking sends the request, and applies the reply. If that is lost, the owner is in doubt
// at each lock, and the resolver settles each by itself.
func (a *atomicAcquisition) requestRelocking() error {
	e, now, lease := a.engine, a.engine.now(), a.engine.leaseOf(&a.params)
	changes := make([]change, len(a.locks))
	for i, o := range a.ownerStates {
		o.tryRequestLockLocked() // readyLocked has seen it free
		changes[i] = e.beginChangeLocked(now, o, a.locks[i], 1, lease)
		if a.params.Wait != 0 {
			e.waiters.RecordAttemptLocked(o.lock.Key, now)
		}
	}
	defer releaseRequestLocksLocked(a.ownerStates)
	grant, unwanted, err := a.sendRelocking(changes)
	granted := err == nil && grant.Acquired
	for i := range changes {
		changes[i].concludeLocked(err, granted)
	}
	a.roundTrip, a.obstacle = e.now().Sub(now), int(grant.Obstacle)
	switch {
	case granted:
		return a.grantLocked(now, unwanted)
	case err != nil:
		return err
	case grant.Java:
		e.java.add(a.locks[a.obstacle].Key, now)
		return errBusy
	case grant.Singly:
		return ErrInTurn
	default:
		return errBusy
	}
}

func releaseRequestLocksLocked(ownerStates []*ownerState) {
	for _, o := range ownerStates {
		o.releaseRequestLockLocked()
	}
}

// sendRelocking runs the script without the mutex. unwanted is as in acquisition.sendRelocking.
func (a *atomicAcquisition) sendRelocking(changes []change) (grant lua.Grant, unwanted, err error) {
	s := a.engine.session
	defer s.Mu.Lock()
	s.Mu.Unlock()
	keys := make([]string, 0, 4*len(changes))
	for i := range changes {
		l := changes[i].lock
		keys = append(keys, l.Key, l.tombstoneKey(changes[i].request), lua.LineKey(l.Key, ""), kinds.Channel(l.Key))
	}
	waits, publish := a.params.Wait != 0, ""
	if waits && a.roundTrip == 0 { // as in the line, only an arrival counts the others
		publish = a.locks[0].publish()
	}
	call := lua.AcquireAll(keys, a.ownerStates[0].owner().String(), changes[0].lease, waits, publish)
	grant, err = s.Commit(&a.requests, s.Timeouts.Grant, session.NewGrant, call)
	s.ReturnCredit(&a.credit, err)
	switch {
	case err != nil:
		s.Servers.NoteMultiLockError(keys[0], err)
	case grant.Singly:
	case !grant.Acquired:
		wait.ContentionOf(a.caller).Note()
	case a.caller.Err() != nil:
		unwanted = s.EndOf(a.caller)
	case s.Rejects(session.ClassNewCall) && s.Rejects(s.DrainClassOf(a.caller)):
		unwanted = fault.ErrClosed
	}
	return grant, unwanted, err
}

// grantLocked turns a grant into live holds. If it is unwanted or has come after its validity, the
// resolver releases the locks instead.
func (a *atomicAcquisition) grantLocked(sent clock.Instant, unwanted error) error {
	e, now := a.engine, a.engine.now()
	holds := make([]*Hold, len(a.locks))
	for i, o := range a.ownerStates {
		holds[i] = o.newHold(a.values, a.locks[i], &a.params, sent, lua.Grant{})
		o.turnBegan, o.handOffs = now, 0
		if unwanted == nil { // all have one validity, so only the first can fail
			unwanted = e.addHoldLocked(holds[i], &a.params, now)
		}
		if unwanted != nil {
			e.releaseLaterLocked(o, a.locks[i], nil)
		}
	}
	if unwanted == nil {
		a.holds = holds
	}
	return unwanted
}

// reportEnd reports each lock that was acquired, or else the one that the call has failed at. A
// call that goes on in turn reports nothing here: its wait is not over, and Acquire reports that.
func (a *atomicAcquisition) reportEnd(err error) {
	if errors.Is(err, ErrInTurn) {
		return
	}
	if a.awaited != nil {
		a.report(event.Waiting, a.awaited, nil)
	}
	if err != nil {
		a.report(event.NotAcquired, cmp.Or(a.awaited, a.locks[a.obstacle]), err)
		return
	}
	for _, l := range a.locks {
		a.report(event.Acquired, l, nil)
	}
}

func (a *atomicAcquisition) report(k event.Kind, l *Lock, err error) {
	e := a.engine
	if !e.session.Events.Wants(k) {
		return
	}
	v := event.Event{Kind: k, Context: a.values, Lock: l.Name, LockKind: l.Kind.Name, Owner: a.params.Owner, Took: e.now().Sub(a.began), Err: err}
	if v.Owner.Client = e.session.ID; k == event.Acquired {
		v.RoundTrip = a.roundTrip
	}
	e.session.Events.Report(v)
}
