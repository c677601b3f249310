package multilock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/wait"
)

const (
	// healPause is before each try to take a missing member. Somebody who frees the lock by force
	// frees one member after the other: by the first try they are all lost, and nothing is taken.
	healPause = time.Second
	// healWait is how long a try waits for the member. Callers that want the lock take a free member
	// for a moment each, and with many of them a single attempt would hardly ever find it free.
	healWait = time.Second
)

// watch looks after a member until it has ended.
func (h *hold) watch(m member) {
	ended := func() {
		if h.live.Err() == nil { // a goroutine, because the member can end within a call that has h.mu
			go h.replace(m.index)
		}
	}
	if inside := ref.Get(m.Hold); inside != nil {
		lifetime.Join(inside, &h.links, ended)
	} else { // a caller's locker has returned neither a hold nor an error
		ended()
	}
}

// replace ends the hold if it needed the member that has ended, and otherwise heals it.
func (h *hold) replace(index int) {
	if h.Err() == nil && h.again != nil {
		h.heal(index)
	}
}

// heal takes a member that was lost or never held, while the others hold the lock. Its server would
// give the lock to somebody else, who then has a majority with the next server that loses its data.
// It ends with the hold.
func (h *hold) heal(index int) {
	for {
		timer := time.NewTimer(healPause)
		select {
		case <-timer.C:
		case <-h.live.Done():
			timer.Stop()
			return
		}
		try := &borrowed{Context: h.live, loan: &h.loan}
		again, err := h.again(try, index)
		switch {
		case errors.Is(err, redlatch.ErrClosed), errors.Is(err, engine.ErrTooOld):
			return
		case err != nil:
		case h.add(member{index, again}):
			try.kept.Store(true)
			return
		default: // the hold has ended meanwhile
			_ = again.Unlock(context.WithoutCancel(try)) // what fails is repeated in the background
		}
	}
}

// add makes a member part of the hold, in the place of a lost one if there is one. It returns false
// if the hold has ended.
func (h *hold) add(m member) bool {
	_ = h.Err() // a majority that was lost meanwhile must not come back
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil {
		return false
	}
	h.members = slices.Clone(h.members) // calls under way have the old ones
	if i := slices.IndexFunc(h.members, func(old member) bool { return old.index == m.index }); i >= 0 {
		h.members[i] = m
	} else {
		h.members = append(h.members, m)
	}
	h.watch(m)
	return true
}

// expect returns the indexes of the members that are not held. It also notes in owners for whom a
// member is taken later: each of them can be lost, and then ctx names no other owner for it.
func (a *acquisition) expect(held []member, owners *ownership.Group) (missing []int) {
	has := make([]bool, len(a.lock.members))
	for _, m := range held {
		has[m.index] = true
	}
	for i, m := range a.lock.members {
		if !has[i] {
			missing = append(missing, i)
		}
		for _, locker := range appendLocks(nil, m) {
			if lock := ref.LockOf(locker); lock != nil {
				owners.Add(lock, a.owner)
			}
		}
	}
	return missing
}

// takeAgain returns what takes a member for a hold of which the others are held. The member ends
// when it would have ended if it had been held from the start.
func (a *acquisition) takeAgain() func(ctx context.Context, i int) (*redlatch.Hold, error) {
	if a.lock.spare() == 0 || a.params.Lease > 0 {
		return nil
	}
	began := time.Now()
	return func(ctx context.Context, i int) (*redlatch.Hold, error) {
		next := *a
		next.caller = context.WithoutCancel(ctx)
		next.contention = &wait.Contention{Context: next.caller}
		next.params.Wait = 0 // its limit was for the caller, and has passed
		next.params.Age += time.Since(began)
		got := next.ask(newMemberContext(ctx), i, healWait, 0)
		return got.hold, got.err
	}
}
