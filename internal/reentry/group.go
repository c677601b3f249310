package reentry

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
)

// maxDoublings keeps the delay of LeaveAfter from overflowing.
const maxDoublings = 20

// Group has the entries of a multi-lock's call, and later of its hold. Nested multi-locks and
// members find the group in their context, and open no entries of their own.
//
// A re-entry changes the lease that it shares with the outer hold. So the group opens at all its
// locks before any member is re-entered, and a refused call changes nothing. Only the outermost
// multi-lock waits for siblings, and it holds no member and no entry meanwhile.
//
// A Group is safe for concurrent use.
type Group struct {
	call *Call

	mu      sync.Mutex      // guards the rest
	locks   map[Lock]bool   // true for the locks that entries cover
	entries []*Entry        // several only if a user's Locker has revealed further locks
	hold    *lifetime.Links // nil until the multi-lock is held
	enters  int             // how often a re-entry has asked for the group
	awaits  int             // how often Await was called
	refused bool
	closed  bool
}

// NewGroup returns a group that expects to re-enter the locks, but is not open yet. The caller must
// call [Group.Close].
func NewGroup(call *Call, expected []Lock) *Group {
	g := &Group{call: call, locks: make(map[Lock]bool, len(expected))}
	for _, lock := range expected {
		g.locks[lock] = false
	}
	return g
}

type groupKey struct{}

// WithGroup returns a context for the calls of g's members. If g is nil, it returns ctx.
func WithGroup(ctx context.Context, g *Group) context.Context {
	if g == nil {
		return ctx
	}
	return context.WithValue(ctx, groupKey{}, g)
}

// GroupOf returns the group of a member's context, or nil.
func GroupOf(ctx context.Context) *Group {
	g, _ := ctx.Value(groupKey{}).(*Group)
	return g
}

// TryEnter adds the locks to the group, and opens the group at all its locks without waiting. After
// an error, the multi-lock must release its members and call [Group.Await].
func (g *Group) TryEnter(locks ...Lock) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.enters++
	complete := len(g.entries) > 0 && !g.refused
	for _, lock := range locks {
		covered := g.locks[lock]
		g.locks[lock], complete = covered, complete && covered
	}
	if complete { // saves a pass over thousands of members for each of them
		return nil
	}
	return g.openLocked()
}

// openLocked opens an entry for the locks that have none, without waiting.
func (g *Group) openLocked() error {
	var missing []Lock
	for lock, covered := range g.locks {
		if !covered {
			missing = append(missing, lock)
		}
	}
	if len(missing) == 0 || g.closed {
		return nil
	}
	e, _, err := Enter(context.Background(), g.call, missing, 0)
	if err != nil {
		g.refused = true
		return err
	}
	g.addLocked(e, missing)
	return nil
}

func (g *Group) addLocked(e *Entry, locks []Lock) {
	e.Granted(g.hold)
	g.entries = append(g.entries, e)
	for _, lock := range locks {
		g.locks[lock] = true
	}
}

// Refused reports whether a sibling has been in the way since the last Await. g may be nil.
func (g *Group) Refused() bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refused && g.hold == nil
}

// Await leaves the group's entries, and then opens the group as [Enter] does.
func (g *Group) Await(ctx context.Context, limit time.Duration) (Wait, error) {
	g.mu.Lock()
	g.awaits++
	g.leaveLocked()
	locks := slices.Collect(maps.Keys(g.locks))
	g.mu.Unlock()
	e, w, err := Enter(ctx, g.call, locks, limit)
	if err == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.refused = false
		g.addLocked(e, locks)
	}
	return w, err
}

// LeaveAfter is for a member's call that may wait for another owner. That owner may be a sibling
// which waits for this group. So the group leaves its entries after the delay, unless the member
// has turned out to be a re-entry, or stop was called.
//
// Each earlier Await doubles the delay. It must be able to outgrow any member's wait, or the call
// could lose its entries in every round.
func (g *Group) LeaveAfter(delay time.Duration) (stop func() bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	enters := g.enters
	return time.AfterFunc(delay<<min(g.awaits, maxDoublings), func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.enters == enters && g.hold == nil {
			g.leaveLocked()
		}
	}).Stop
}

// Reopen opens the group again if it has left its entries since it re-entered a member, and cancels
// any pending LeaveAfter. It can fail as TryEnter does.
func (g *Group) Reopen() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.reopenLocked()
}

func (g *Group) reopenLocked() error {
	if g.enters > 0 {
		g.enters++
		return g.openLocked()
	}
	return nil
}

// Keep makes the group stay open until Close, for the work under the hold. It can fail as Reopen
// does.
func (g *Group) Keep(hold *lifetime.Links) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.reopenLocked(); err != nil {
		return err
	}
	g.hold = hold
	for _, e := range g.entries {
		e.Granted(hold)
	}
	return nil
}

// Close leaves the group's entries for good. g may be nil.
func (g *Group) Close() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	g.leaveLocked()
}

func (g *Group) leaveLocked() {
	for _, e := range g.entries {
		e.Leave()
	}
	g.entries = nil
	for lock := range g.locks {
		g.locks[lock] = false
	}
}
