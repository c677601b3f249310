package multilock

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/wait"
)

const (
	// firstPatience is how long a call first waits for members while it holds others. Whoever has
	// such a member can be a Java client that waits for one of the others.
	firstPatience = 5 * time.Millisecond
	// shortestWait is the least that is left of a wait. A wait that is over before the request is
	// made would ask no member, and a wait of zero would ask in a loop.
	shortestWait = 10 * time.Millisecond
	// shortestFirstLease outlives one slow answer of a further member, see firstLease.
	shortestFirstLease = 3 * time.Second
	// maxLate is how many acquisitions in a row may fail because a server was slow. It is as often
	// as a command is tried again.
	maxLate = config.DefaultRetryAttempts
	// cleanUpTime bounds the giving back. After that it goes on in the background, and keys expire.
	cleanUpTime = 3 * time.Second
)

// acquisition is one call of Lock or TryLock.
type acquisition struct {
	lock   *Lock
	params acquire.Params
	parent context.Context // of the hold's context: the one that the caller gave
	caller context.Context // the same with the owner for the members
	owner  ownership.Owner // for the members for which the caller names none
	until  time.Time       // the end of the wait limit; zero without one
	// patience is how long members may be waited for in all, while others are held. It at least
	// doubles when it did not suffice. So it suffices in the end, however long others hold a member.
	// For a majority, it is each member's part of a round.
	patience time.Duration
	waited   time.Duration // how much of the patience is used up
	// contention is a part of caller, and says whether a member had another owner.
	contention *wait.Contention
	// atOnce: one request has taken the members, with the lease that was asked for.
	atOnce bool
	// outage: the last round for a majority has failed because of the servers.
	outage bool
	// panicked is the reason of a panic in the caller's code, such as a back-off. It is raised again
	// when no member is held: a goroutine that asks a member must not end the process.
	panicked any
}

func (a *acquisition) run() (*hold, error) {
	for late := 1; ; late++ {
		if a.caller.Err() != nil {
			return nil, a.callerEnded()
		}
		members, err := a.takeEnough(late == 1)
		if a.panicked != nil {
			a.giveBack(members)
			if reason, _ := a.panicked.(error); errors.Is(reason, errGoexit) {
				runtime.Goexit()
			}
			panic(a.panicked)
		}
		if err != nil && a.caller.Err() != nil {
			err = fmt.Errorf("%w (%v)", a.callerEnded(), err) //nolint:errorlint // only its text: it is not contention
		}
		if err != nil {
			return nil, err
		}
		h := a.newHold(members)
		if err = a.confirm(h); err == nil {
			return h, nil
		}
		a.undo(h)
		if !errors.Is(err, errLate) || late == maxLate || a.params.Wait == 0 || a.over() {
			return nil, err
		}
	}
}

// takeEnough takes as many members as the lock needs. Only the first round asks for all at once.
func (a *acquisition) takeEnough(first bool) ([]member, error) {
	if a.lock.spare() > 0 {
		return a.takeMajority()
	}
	if first {
		began := time.Now()
		members, err := a.takeAtOnce()
		if a.atOnce = err == nil; !errors.Is(err, engine.ErrInTurn) {
			return members, err
		}
		a.params.Waited += time.Since(began)
	}
	a.atOnce = false
	return a.takeAll()
}

// errLate is a lease that was over before enough members were held. It is not a loss: the caller
// has not got the lock yet.
var errLate = fmt.Errorf("%w: a lease was over before enough members were held; "+
	"use a longer one, or find out which server is slow", redlatch.ErrUnavailable)

// confirm sets the leases, and checks that the hold is wanted and is still valid.
func (a *acquisition) confirm(h *hold) error {
	var extended error
	if a.provisional() && !a.atOnce && a.caller.Err() == nil {
		extended = a.extend(h)
	}
	if err := h.Err(); err != nil {
		return fmt.Errorf("%w (%v)", errLate, err) //nolint:errorlint // only its text: it is no loss
	}
	if a.caller.Err() != nil {
		return a.callerEnded()
	}
	return extended
}

// extend sets the lease asked for, within the wait limit.
func (a *acquisition) extend(h *hold) error {
	if a.params.Wait < 0 {
		return h.Extend(a.caller, a.params.Lease)
	}
	cutOff := a.cutOff()
	ctx, cancel := lifetime.WithDeadline(a.caller, time.Now().Add(a.left()), cutOff)
	defer cancel()
	err := h.Extend(ctx, a.params.Lease)
	if errors.Is(err, cutOff) { // the rest of it would say that the caller's context has ended
		return cutOff
	}
	return err
}

// provisional says whether members are taken with another lease than the one asked for, which is
// set when enough of them are held.
func (a *acquisition) provisional() bool { return a.params.Lease > 0 && a.params.Wait != 0 }

// firstLease is the one with which members are taken that are then held for up to d while others
// are waited for; 0 is the watchdog's. It must also last for the requests themselves: there can be
// hundreds of members on a distant server.
func (a *acquisition) firstLease(d time.Duration) time.Duration {
	if a.provisional() {
		requests := min(a.params.Lease, redPatience*time.Duration(len(a.lock.members)))
		return max(2*d, requests, shortestFirstLease).Truncate(time.Millisecond)
	}
	return a.params.Lease
}

// left is how long the call may wait.
func (a *acquisition) left() time.Duration {
	if a.params.Wait <= 0 {
		return a.params.Wait
	}
	return max(time.Until(a.until), shortestWait)
}

// over says whether the wait limit has passed.
func (a *acquisition) over() bool { return a.params.Wait > 0 && !time.Now().Before(a.until) }

// takeAll takes and waits for the members in the order that all callers have. So no caller waits
// for another one that waits for it. Java's callers have orders of their own; therefore a member
// that is busy for longer is waited for while no other is held. After an error none is held.
func (a *acquisition) takeAll() (all []member, err error) {
	order := a.order()
	a.waited = 0
	var held []member
	has := make([]bool, len(order)) // by place in the order
	place := 0                      // of the first member that is not held
	defer func() {
		if all == nil { // also when a caller's code ends the goroutine, as the FailNow of a test does
			a.giveBack(held)
		}
	}()
	for len(held) < len(a.lock.members) {
		if err := a.overdue(); err != nil && len(held) > 0 {
			return nil, err
		}
		for has[place] {
			place++
		}
		a.params.Continues = a.params.Continues || len(held) > 0
		before, got := a.askFrom(order, place, len(held))
		for _, m := range before {
			held, has[place] = append(held, m), true
			place++
		}
		next, had := order[place], len(held)
		if got.err != nil && len(held) > 0 && a.params.Wait != 0 && !a.over() && a.panicked == nil {
			got, held = a.awaitNext(next, held, place == len(held))
		}
		if got.err != nil {
			return nil, got.err
		}
		taken := place
		if len(held) < had { // they were given back
			clear(has)
			place = 0
		}
		held, has[taken] = append(held, member{next, got.hold}), true
	}
	slices.SortFunc(held, func(x, y member) int { return x.index - y.index })
	return held, nil
}

// askFrom asks the member at a place of the order, and perhaps some behind it: see askTogether.
// Only a call that holds no member waits here.
func (a *acquisition) askFrom(order []int, place, held int) (before []member, last answer) {
	if held == 0 {
		return nil, a.askNext(order[place], a.left())
	}
	if held == place { // none of the later ones is held
		if some := a.together(order[place:]); some != nil {
			return a.askTogether(some)
		}
	}
	return nil, a.askNext(order[place], 0)
}

// order is the one that all callers have, but with those members last that the caller has already.
// So a hold around this call keeps its lease while others are waited for. Tickets come after
// these too: one that is given back is spent.
func (a *acquisition) order() []int {
	var others, entered, tickets []int
	for _, i := range a.lock.order {
		switch m := a.lock.members[i]; {
		case hasTicket(m):
			tickets = append(tickets, i)
		case ref.Entered(a.caller, m):
			entered = append(entered, i)
		default:
			others = append(others, i)
		}
	}
	return append(append(others, entered...), tickets...)
}

// hasTicket says whether a member is a ticket, or a multi-lock with one.
func hasTicket(m redlatch.Locker) bool {
	if inner := nested(m); inner != nil {
		return slices.ContainsFunc(inner.members, hasTicket)
	}
	inner, _ := ref.Unwrap(m)
	_, is := inner.(*ref.Ticket[*redlatch.Hold, redlatch.AcquireOption])
	return is
}

// awaitNext waits for a busy member, and returns which of the others are still held. They are given
// back when the patience ends, while the waiting goes on. There is no patience for a member that is
// before one that is held, because whoever has it may wait for that one.
func (a *acquisition) awaitNext(i int, held []member, inOrder bool) (answer, []member) {
	patience := a.patience - a.waited
	if !inOrder {
		patience = 0
	}
	givenBack, began := make(chan struct{}), time.Now()
	timer := time.AfterFunc(patience, func() {
		defer close(givenBack)
		a.giveBack(held)
	})
	got := a.askNext(i, a.left())
	if timer.Stop() {
		a.waited += time.Since(began)
		return got, held
	}
	<-givenBack
	a.waited = 0
	if inOrder { // the next wait for a member is probably about as long
		a.patience = max(2*a.patience, min(2*time.Since(began), redPatience))
	}
	return got, nil
}

// askNext is ask with a lease that suffices until all members are held, also if the patience has to
// double before.
func (a *acquisition) askNext(i int, wait time.Duration) answer {
	cutOff := a.cutOff()
	got := a.ask(newMemberContext(a.caller), i, wait, a.firstLease(2*a.patience))
	if errors.Is(cutOff, errWaitOver) && a.over() && fault.Unanswered(got.err) {
		got.err = atMember(i, cutOff) // the member does not know that other owners have used up the wait
	}
	a.params.Waited = 0 // only the first member's events count it
	if got.panicked != nil {
		a.panicked = got.panicked
	}
	return got
}

// answer is what taking a member has brought: a hold or an error.
type answer struct {
	hold      *redlatch.Hold
	err       error
	late      bool // no time was left when it failed, so it was tried less often than possible
	abandoned bool // it was not wanted any more before it was held
	unknown   bool // err does not come from the server: the member may be free
	panicked  any  // see acquisition
}

func (a answer) outcome() outcome {
	switch {
	case errors.Is(a.err, redlatch.ErrNotAcquired):
		return contended
	case a.late:
		return tooShort
	default:
		return final
	}
}

var (
	errPanicked = errors.New("the caller's code has panicked")
	// errGoexit is the reason when the caller's code has called runtime.Goexit.
	errGoexit = errors.New("the caller's code has ended its goroutine")
)

// errNoAnswer is a member that was asked once, by a call whose wait ended before the answer.
var errNoAnswer = fmt.Errorf("%w: no answer until the wait was over", redlatch.ErrUnavailable)

// errWaitOver is a member that was asked too late for an answer, after a wait for another owner.
var errWaitOver = fmt.Errorf("%w: the wait was over before all members were held", redlatch.ErrNotAcquired)

// waitOver is the error of a call without time for a further member. If it has met no other owner,
// the servers have used up the wait.
func (a *acquisition) waitOver() error {
	if a.contention.Seen() {
		return errWaitOver
	}
	return errNoAnswer
}

// cutOff is the error for a request that begins now, and is still open when the wait ends. If
// others have used up most of the wait, that says nothing about its server.
func (a *acquisition) cutOff() error {
	if a.params.Wait > 0 && !a.outage && time.Until(a.until) < min(a.params.Wait/2, time.Second) {
		return a.waitOver()
	}
	return errNoAnswer
}

// ask tries to take one member.
func (a *acquisition) ask(ctx *memberContext, i int, wait, lease time.Duration) (got answer) {
	defer func() {
		if reason := recover(); reason != nil {
			ctx.giveUp(errPanicked)
			got = answer{err: errPanicked, panicked: reason}
		}
	}()
	began, cutOff := time.Now(), a.cutOff()
	if wait == 0 && a.params.Wait > 0 { // a single attempt has no limit of its own
		defer time.AfterFunc(a.left(), func() { ctx.giveUp(cutOff) }).Stop()
	}
	hold, err := a.take(ctx, a.lock.members[i], wait, lease)
	wanted := ctx.settle()
	if errors.Is(err, redlatch.ErrNotAcquired) {
		a.contention.Note()
	}
	if err == nil && !wanted {
		a.giveBack([]member{{i, hold}})
		<-ctx.Done() // at most a moment away
		err = context.Cause(ctx)
	}
	if errors.Is(err, cutOff) {
		return answer{err: atMember(i, cutOff), late: true}
	}
	if err != nil {
		return answer{err: atMember(i, err), late: wait >= 0 && time.Since(began) >= wait, abandoned: !wanted}
	}
	return answer{hold: hold}
}

func (a *acquisition) take(ctx context.Context, m redlatch.Locker, wait, lease time.Duration) (*redlatch.Hold, error) {
	opts := []redlatch.AcquireOption{a.asMember}
	if lease > 0 {
		opts = append(opts, redlatch.WithLease(lease))
	}
	if a.params.MaxHold > 0 {
		opts = append(opts, redlatch.WithMaxHold(a.params.MaxHold))
	}
	switch {
	case wait == 0:
		return m.TryLock(ctx, opts...)
	case wait > 0:
		opts = append(opts, redlatch.WithWait(wait))
	}
	return m.Lock(ctx, opts...)
}

// asMember is the option that tells a member's client what the call is for. An option also gets
// through the lockers of users, and through nested multi-locks.
func (a *acquisition) asMember(o *acquire.Options) {
	o.Member, o.Age = true, a.params.Age
	o.Continues = a.params.Continues
	o.Note, o.Waited = a.params.Note, a.params.Waited
	if o.Within = a.params.Within; a.params.Wait != 0 && a.params.Age == 0 { // healing takes no turns
		o.Within = a.left()
	}
}

// cleanUp returns the context for the giving back. It ends with the call, which must not wait for a
// server that does not answer. A release still gets a moment then.
func (a *acquisition) cleanUp() (context.Context, context.CancelFunc) {
	until := time.Now().Add(cleanUpTime)
	if a.params.Wait > 0 && a.until.Before(until) {
		until = a.until
	}
	return lifetime.WithDeadline(a.caller, until, nil)
}

// undo releases a hold that the caller does not get; see giveBack.
func (a *acquisition) undo(h *hold) {
	ctx, cancel := a.cleanUp()
	defer cancel()
	_ = h.Unlock(ctx)
}

// giveBack releases members that are not wanted now. Its errors do not matter: a lost member is
// free, and one whose server does not answer is released in the background.
func (a *acquisition) giveBack(members []member) {
	ctx, cancel := a.cleanUp()
	defer cancel()
	each(ctx, members, len(members), unlock)
}

// overdue is why no further member may be asked, not even a free one: there can be hundreds. A
// member that became free at the end of the wait still leaves a moment for the others.
func (a *acquisition) overdue() error {
	const moment = 40 * time.Millisecond
	select {
	case <-a.caller.Done(): // not Err: the context of another multi-lock's hold would ask all its members
		return a.callerEnded()
	default:
	}
	if a.params.Wait > 0 && time.Since(a.until) > moment {
		return a.waitOver()
	}
	return nil
}
