package multilock

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/reentry"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/wait"
)

// This file keeps a call that re-enters members apart from its siblings: the other goroutines that
// have the context of the same hold. See reentry.Group.

// firstEntryBudget is how long a call initially keeps its siblings out while it takes a member that
// it does not re-enter. See reentry.Group.LeaveAfter.
const firstEntryBudget = 20 * time.Millisecond

// siblings is the part of an acquisition that excludes its siblings.
type siblings struct {
	// group is nil if the call re-enters nothing. Nested multi-locks share that of the outermost.
	group *reentry.Group
	call  *reentry.Call // set only in the outermost multi-lock
}

// reentries lists the locks at which a call must exclude its siblings.
type reentries struct {
	certain []reentry.Lock
	// likely has the held locks with the name of a user's Locker. Such a member reveals its locks only
	// when it takes them, and another member may have been re-entered by then.
	likely []reentry.Lock
	// more is true if the call may find further re-entries while it takes its members. A user's Locker
	// can reveal one, and a sibling's request in flight can revive an owner whose holds have ended.
	more bool
}

// acquireHold is one pass of the call. It takes the members, after waiting for any siblings.
func (a *acquisition) acquireHold(pass int) (*hold, error) {
	if !ownership.MayReenter(a.parent) {
		return a.combineMembers(pass)
	}
	if a.params.Member || a.contention.Outer != nil {
		a.siblings.group = reentry.GroupOf(a.parent)
		if a.siblings.group == nil {
			return a.combineMembers(pass)
		}
		return a.enterAndCombine(pass, a.findReentries())
	}
	planned := a.findReentries()
	if len(planned.certain) == 0 && !planned.more {
		a.siblings.group = nil
		return a.combineMembers(pass)
	}
	return a.acquireAfterSiblings(pass, planned)
}

// acquireAfterSiblings repeats enterAndCombine until no sibling is in the way.
func (a *acquisition) acquireAfterSiblings(pass int, planned reentries) (h *hold, err error) {
	s := &a.siblings
	if s.call == nil {
		a.parent, s.call = reentry.WithCall(a.parent)
	}
	s.group = reentry.NewGroup(s.call, planned.likely)
	defer func() {
		if h == nil { // also after a panic in the caller's code
			s.group.Close()
		}
	}()
	a.renewCaller()
	for {
		if h, err = a.enterAndCombine(pass, planned); err == nil || !s.group.Refused() {
			return h, err
		}
		if err = a.awaitSiblings(); err != nil {
			return nil, err
		}
		// The owner's last hold may have ended during the wait.
		a.owner, a.reusesOwner = a.lock.ownerFor(a.parent)
		a.renewCaller()
		if now := a.findReentries(); !slices.Equal(now.certain, planned.certain) || len(now.likely) != len(planned.likely) {
			s.group.Close()
			s.group, planned = reentry.NewGroup(s.call, now.likely), now
			a.renewCaller()
		}
	}
}

// renewCaller gives the members' calls the current owner and group.
func (a *acquisition) renewCaller() {
	a.caller = reentry.WithGroup(ownership.WithDefaultOwner(a.contention, a.owner), a.siblings.group)
}

// enterAndCombine takes the members unless a sibling is in the way. It never waits for a sibling.
func (a *acquisition) enterAndCombine(pass int, planned reentries) (*hold, error) {
	if len(planned.certain) > 0 {
		if err := a.siblings.group.TryEnter(planned.certain...); err != nil {
			return nil, err
		}
	}
	h, err := a.combineMembers(pass)
	if isNested := a.siblings.call == nil; err != nil || isNested {
		return h, err
	}
	if err := a.siblings.group.Keep(h.Links()); err != nil {
		a.discard(h)
		return nil, err
	}
	h.entries.Store(a.siblings.group)
	return h, nil
}

// awaitSiblings waits until the group has opened. The call must hold no member.
func (a *acquisition) awaitSiblings() error {
	limit := a.waitLeft()
	if a.waitExpired() {
		limit = noWait
	}
	waited, err := a.siblings.group.Await(a.caller, limit)
	if waited.MetSibling() {
		a.contention.Note()
		a.contention.AddBlame(waited.Session(), wait.BehindHolder(waited.Took))
	}
	a.params.Waited += waited.Took
	return err
}

// excludeSiblingsForTicket reopens the group if the member with index i has a ticket. A sibling
// that refused the call later would make it release that member, which spends the ticket.
func (a *acquisition) excludeSiblingsForTicket(i int) error {
	if a.siblings.group == nil || !hasTicket(a.lock.members[i]) {
		return nil
	}
	return a.siblings.group.Reopen()
}

// findReentries returns the locks that the call shares with its siblings. If the call reuses the
// owner of a hold, those include the members that this owner lacks, as it can in a RedLock.
func (a *acquisition) findReentries() (r reentries) {
	var names, unheldKeys []string
	var lacking []reentry.Lock
	for _, m := range appendLocks(nil, a.lock) {
		lock := ref.LockOf(m)
		if lock == nil && !ref.HasPermits(m) {
			// The Locker may hide a multi-lock, whose name lists those of its members.
			names = append(append(names, m.Name()), strings.Split(m.Name(), ", ")...)
		}
		if lock == nil || !lock.ExcludesSiblings() {
			continue
		}
		switch owner, _, _ := ownership.Of(a.caller, lock); {
		case ownership.SourceOf(a.caller, owner) == ownership.Named:
		case lock.HeldBy(owner):
			r.certain = append(r.certain, lock.ReentryBy(owner))
		case a.reusesOwner:
			lacking = append(lacking, lock.ReentryBy(owner))
		default:
			unheldKeys = append(unheldKeys, lock.Key)
		}
	}
	// A nested multi-lock that holds nothing only reuses the default owner of the outer one.
	if len(r.certain) > 0 || a.contention.Outer == nil {
		r.certain = append(r.certain, lacking...)
	}
	if len(names) > 0 {
		r.likely, r.more = heldLocksNamed(a.parent, names)
	}
	r.more = r.more || comesFromHoldOf(a.parent, unheldKeys)
	return r
}

// comesFromHoldOf reports whether ctx descends from a hold, live or ended, of one of the keys.
func comesFromHoldOf(ctx context.Context, keys []string) bool {
	slices.Sort(keys)
	for held := range ownership.HeldLocks(ctx) {
		if lock, isLock := held.(*engine.Lock); isLock {
			if _, found := slices.BinarySearch(keys, lock.Key); found {
				return true
			}
		}
	}
	return false
}

// heldLocksNamed returns the locks with one of the names that a call with ctx would re-enter.
// mayReenter is true if there is such a lock with any name, or if a sibling could revive one.
func heldLocksNamed(ctx context.Context, names []string) (locks []reentry.Lock, mayReenter bool) {
	slices.Sort(names)
	for held := range ownership.HeldLocks(ctx) {
		lock, _ := held.(*engine.Lock)
		if lock == nil {
			continue
		}
		owner, given, _ := ownership.Of(ctx, lock)
		if given && ownership.SourceOf(ctx, owner) == ownership.Named {
			continue
		}
		mayReenter = true
		if _, found := slices.BinarySearch(names, lock.Name); given && found && lock.ExcludesSiblings() {
			locks = append(locks, lock.ReentryBy(owner))
		}
	}
	return locks, mayReenter
}
