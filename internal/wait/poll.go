package wait

import (
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/lua"
)

// This file implements modePoll, in which the waiter of a spin lock polls and receives no messages.

const (
	// pollAsGuestFor is how long a poller waits before it takes an entry in the wait list. An entry
	// holds back other Go pollers but not Java's, which then find the lock free more often. So this
	// time exceeds the usual wait for a busy lock, and only a starving poller takes an entry.
	pollAsGuestFor = 300 * time.Millisecond
	// maxListedPollDelay is the longest delay between polls with which a poller may have an entry
	// in the wait list. The entry keeps the lock free until the next poll.
	maxListedPollDelay = time.Second
	// maxPollSpeedup bounds the factor by which the first waiter polls faster on behalf of its
	// queue.
	maxPollSpeedup = 8
)

// awaitPoll sleeps until the next poll is due, or another call wakes the waiter. heldBack is
// positive if the lock was free but the wait list kept it for another client. Such a refusal does
// not advance the back-off, so it neither lengthens the delays nor uses them up.
func (w *Waiter[C]) awaitPoll(heldBack time.Duration) error {
	if heldBack > 0 {
		w.session.Mu.Lock()
		if !w.sentLastAttempt {
			heldBack = min(heldBack, w.lastAttemptAtLocked().Sub(w.session.Now()))
		}
		w.session.Mu.Unlock()
		// Poll again within a grace period, because no message will tell this waiter that the
		// client ahead of it has had its turn.
		return w.Sleep(min(heldBack, waitlist.Grace))
	}
	if w.backOff == nil {
		w.backOff = w.params.Spin()
	}
	delay := w.backOff.NextBackOff()
	if delay == backoff.Stop {
		return fmt.Errorf("%w: the spin lock's back-off has come to its end", fault.ErrNotAcquired)
	}
	w.pollDelay = delay / time.Duration(w.pollSpeedup())
	if w.pollDelay > maxListedPollDelay {
		w.giveUpEntry()
	}
	return w.Sleep(w.pollDelay)
}

// pollSpeedup returns the factor by which the first waiter shortens its delays. While other
// processes want the lock, it polls once for each waiter of its queue. Each thread of a JVM polls
// by itself, and a lock that is only briefly free goes to the process that polls most often.
func (w *Waiter[C]) pollSpeedup() (waiters int) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if !w.queues.OthersWaitLocked(w.params.Key.Name) {
		return 1
	}
	for other := w; other != nil && waiters < maxPollSpeedup; other = other.next {
		waiters++
	}
	return waiters
}

// addPollParamsLocked adapts the wait list parameters of an attempt to a poller, which the list
// cannot notify. A poller's entry keeps the lock free until its next poll. So the poller stays a
// guest, without an entry, until its whole client has had no turn for pollAsGuestFor.
func (w *Waiter[C]) addPollParamsLocked(now clock.Instant, params *lua.LineTerms) {
	starvedFor := min(params.Age, w.queues.turns.SinceLast(params.Key, now))
	deservesEntry := starvedFor >= pollAsGuestFor && w.pollDelay <= maxListedPollDelay
	if !deservesEntry && !w.hasEntryLocked() {
		params.Guest = true
	}
	// Make the wait list wait for the next poll, whose delay can be twice the latest delay.
	params.Trip += 2 * w.pollDelay
}

// hasEntryLocked reports whether the waiter is the first of a queue that may have an entry in the
// wait list. Such a waiter must not try as a guest, because it would wait behind its own entry.
func (w *Waiter[C]) hasEntryLocked() bool {
	q := w.queue
	return q != nil && q.first == w && q.place != nil && q.place.mayHaveEntryLocked()
}

// giveUpEntry removes the poller's entry from the wait list, if it has an entry.
func (w *Waiter[C]) giveUpEntry() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if w.hasEntryLocked() {
		w.queues.removeEntryLocked(w.queue.place)
	}
}
