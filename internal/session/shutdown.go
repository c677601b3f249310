package session

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/fault"
)

// Drain shuts the session down gracefully. New and waiting acquisitions whose DrainClass is below
// minClass fail with fault.ErrClosed. Drain waits until all holds are released, all calls have
// returned, and no request has an unknown outcome any more. Then it closes the session.
//
// If ctx is done first, Drain closes the session immediately and returns ctx's error, at most
// CancelGrace later. The clean-up then continues in the background, and Close waits for it.
func (s *Session) Drain(ctx context.Context, minClass DrainClass) error {
	s.Mu.Lock()
	s.advanceStateLocked(Draining, minClass)
	s.Mu.Unlock()
	defer s.beginToClose() // closes the session even if a method of the user's ctx panics

	// Only Client.Drain, which passes ClassNested, may give up on an unreachable master before its
	// deadline. Client.Shutdown uses all of its time.
	_, hasDeadline := ctx.Deadline()
	mayGiveUp := hasDeadline && minClass == ClassNested
	var left ActivityCounts
	drained := s.waitUntil(ctx, func() bool {
		left = s.activityCountsLocked()
		return s.state == Closed || s.isDrainedLocked(left, mayGiveUp)
	})
	gaveUp := left.RequestsInDoubt > 0 && !s.isClosed()
	held := s.LiveHolds() // list the holds for the error now, because closing cancels them
	s.beginToClose()
	cleanedUp := s.awaitCleanUp(ctx)
	switch {
	case !drained || (gaveUp && !cleanedUp):
		return withLockNames(left.incompleteDrainError(s.ContextErr(ctx)), held)
	case gaveUp && s.countsAtShutdown.RequestsInDoubt > 0:
		// Make the error match context.DeadlineExceeded although the deadline may not have passed.
		// Programs test for that error to recognise an incomplete drain.
		return s.countsAtShutdown.incompleteDrainError(fault.Marked(fault.ErrUnavailable, context.DeadlineExceeded))
	default:
		return nil
	}
}

// isDrainedLocked reports whether Drain can stop waiting, given the client's current counts.
//
// Requests with an unknown outcome normally keep Drain waiting. With mayGiveUp, Drain ignores them
// if a master stays unreachable and their writes will expire in Redis anyway. finishClosing still
// gives these requests one command timeout.
func (s *Session) isDrainedLocked(remaining ActivityCounts, mayGiveUp bool) bool {
	if remaining.Holds+s.callsInFlight != 0 {
		return false
	}
	if remaining.RequestsInDoubt == 0 {
		return true
	}
	return mayGiveUp && remaining.RequestsInDoubt == remaining.ExpiringRequestsInDoubt && s.hasLongUnreachableMasterLocked()
}

// drainFailoverWait is how long Drain waits for a failover after a master has become unreachable.
const drainFailoverWait = 10 * time.Second

// hasLongUnreachableMasterLocked reports whether Drain should stop waiting for an unreachable
// master. The limit is one command timeout, and at least drainFailoverWait if a failover is
// possible.
func (s *Session) hasLongUnreachableMasterLocked() bool {
	threshold := s.Config.Timeout
	if s.Servers != nil && s.Servers.MayFailOver() {
		threshold = max(threshold, drainFailoverWait)
	}
	return len(s.OutageLog.unreachableMasters(threshold)) > 0
}

// incompleteDrainError wraps cause, and states how many holds and requests a drain has left.
func (c ActivityCounts) incompleteDrainError(cause error) error {
	count := func(n int, noun string) string {
		if n != 1 {
			noun += "s"
		}
		return strconv.Itoa(n) + " " + noun
	}
	return fmt.Errorf("closed with %s and %s in doubt remaining; they will expire on their own unless Run has released them: %w",
		count(c.Holds, "hold"), count(c.RequestsInDoubt, "request"), cause)
}

// withLockNames adds the names of a few held locks to the error of a drain. The oldest holds come
// first, because they most likely lack an Unlock.
func withLockNames(err error, held []LiveHold) error {
	const maxNames = 3
	if len(held) == 0 {
		return err
	}
	var names []string
	for len(held) > 0 && len(names) < maxNames {
		oldest := slices.MinFunc(held, func(a, b LiveHold) int { return a.Since.Compare(b.Since) }).Name
		names = append(names, strconv.Quote(clip.Text(oldest)))
		held = slices.DeleteFunc(held, func(h LiveHold) bool { return h.Name == oldest })
	}
	list := strings.Join(names, ", ")
	if len(held) > 0 {
		list += " and others"
	}
	return fmt.Errorf("%w; still held: %s", err, list)
}

// awaitCleanUp reports whether the clean-up after Close has finished. It waits until CancelGrace
// after ctx is done.
func (s *Session) awaitCleanUp(ctx context.Context) (finished bool) {
	select {
	case <-s.cleanUpDone:
		return true
	case <-ctx.Done():
	}
	select {
	case <-s.cleanUpDone:
		return true
	case <-time.After(CancelGrace):
		return false
	}
}

// Close closes the session without draining. Waiting calls fail with fault.ErrClosed, and holds are
// cancelled with that error. A held lock is left to expire in Redis, unless the work under it stops
// within StopGrace. Close waits for the client's goroutines, and can be called again.
func (s *Session) Close() {
	s.beginToClose()
	<-s.cleanUpDone
}

// beginToClose advances the state to Closed, cancels all holds, and starts finishClosing in the
// background. From then on no call is admitted and no hold is granted. Further calls do nothing.
func (s *Session) beginToClose() {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.state == Closed {
		return
	}
	s.advanceStateLocked(Closed, numDrainClasses)
	s.closedAt = s.Now()
	for _, p := range s.subsystems {
		p.EndHoldsLocked()
	}
	// Queue the clean-up last, so that it starts after the holders have been notified.
	s.Mu.AfterUnlock(func() { go s.finishClosing() })
}

// finishClosing runs in three steps. First, functions that run under a hold get StopGrace to
// return. Next, calls and releases in flight get one command timeout to undo their state in Redis,
// such as a late grant or an entry in a fair queue. Finally, the goroutines and connections are
// stopped.
func (s *Session) finishClosing() {
	defer close(s.cleanUpDone)
	s.awaitFuncsUnderHolds()
	ctx, cancel := context.WithTimeout(s.LifetimeCtx, s.Config.Timeout)
	defer cancel()
	s.waitUntil(ctx, func() bool { return s.callsInFlight+s.activityCountsLocked().RequestsInDoubt == 0 })
	// Cancel under the mutex, so that GoLocked can't add a goroutine during the Wait below.
	s.Mu.Lock()
	s.countsAtShutdown = s.activityCountsLocked()
	s.cancelLifetime()
	s.Mu.Unlock()
	s.backgroundGoroutines.Wait()
	s.stopEventQueue()
	s.Events.AwaitEnd()
	if s.Servers != nil {
		s.Servers.Close()
	}
}

// waitUntil blocks until conditionLocked returns true or ctx is done, and reports whether the
// condition was met. It evaluates the condition with the client's mutex held, at the start and
// after each broadcast on drainCond.
func (s *Session) waitUntil(ctx context.Context, conditionLocked func() bool) bool {
	// Track ctx in a flag instead of calling ctx.Err under the mutex. ctx may be a hold's context,
	// whose methods lock the same mutex.
	ctxDone := ctx.Err() != nil
	stop := context.AfterFunc(ctx, func() {
		// Take the mutex, so that the broadcast can't fall between the loop's check and its Wait.
		s.Mu.Lock()
		defer s.Mu.Unlock()
		ctxDone = true
		s.drainCond.Broadcast()
	})
	defer stop()
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for !conditionLocked() {
		if ctxDone {
			return false
		}
		s.drainCond.Wait()
	}
	return true
}
