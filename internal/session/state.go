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

// State is where a session is in its life. It only moves forward; the package comment has a
// drawing.
type State uint8

// The states of a session.
const (
	Connecting State = iota
	Open
	Draining
	Closed
)

// Standing is the drain class of an acquisition: how closely it belongs to work that is running. A
// session that drains lets that work finish, and lets no other work begin.
type DrainClass uint8

// The standings, from the first that is refused to the last.
const (
	ClassNewCall DrainClass = iota // the call is not part of any running work
	ClassNested                    // the call's context comes from a live hold of this client
	ClassReentry                   // the call's owner holds the same lock
	drainClasses
)

// advanceLocked is the only writer of the state. From now on, acquisitions below least are refused.
func (s *Session) advanceLocked(to State, least DrainClass) {
	s.state = max(s.state, to)
	for ; s.least < least; s.least++ {
		close(s.shut[s.least])
	}
	s.fewer.Broadcast()
}

// StateLocked is the state now.
func (s *Session) StateLocked() State { return s.state }

// Shut is closed when acquisitions of a standing must end with fault.ErrClosed.
func (s *Session) Rejecting(of DrainClass) <-chan struct{} { return s.shut[of] }

// EndOf is the error of a call whose context has ended. s can be nil.
func (s *Session) EndOf(ctx context.Context) error {
	return fault.EndOf(ctx, s != nil && s.Rejects(ClassNewCall))
}

// Refuses reports whether a drain or Close now rejects this class of call.
func (s *Session) Rejects(of DrainClass) bool {
	select {
	case <-s.shut[of]:
		return true
	default:
		return false
	}
}

// AdmitLocked counts a call that begins, so that a shutdown waits for it. Unless it returns an
// error, the caller must call FinishLocked.
func (s *Session) AdmitLocked() error {
	if s.state == Closed {
		return fault.ErrClosed
	}
	s.calls++
	return nil
}

// FinishLocked ends a call.
func (s *Session) FinishLocked() {
	s.calls--
	s.fewer.Broadcast()
}

// Admit is AdmitLocked for a caller without the mutex. Unless it fails, Finish must follow.
func (s *Session) Admit() error {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return s.AdmitLocked()
}

// Finish is FinishLocked for a caller without the mutex.
func (s *Session) Finish() {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	s.FinishLocked()
}

// FewerLocked wakes a drain after the number of holds or of requests in doubt has fallen.
func (s *Session) WakeDrainLocked() { s.fewer.Broadcast() }

// waitUntil returns true when the condition holds, and false when ctx ends before. It calls
// condition with the mutex held.
func (s *Session) waitUntil(ctx context.Context, condition func() bool) bool {
	ended := ctx.Err() != nil // never asked with the mutex, which a hold's context needs
	stop := context.AfterFunc(ctx, func() {
		s.Mu.Lock() // so that it is not between the check below and the waiting
		defer s.Mu.Unlock()
		ended = true
		s.fewer.Broadcast()
	})
	defer stop()
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for !condition() {
		if ended {
			return false
		}
		s.fewer.Wait()
	}
	return true
}

// Drain ends the acquisitions below a standing with fault.ErrClosed, also those that wait. It waits
// for the holds to be released and the requests in doubt to be settled, and then it closes.
//
// When ctx ends first, it closes at once and returns ctx's error. It returns at most Overrun after
// that: the clean-up goes on in the background, and Close waits for it.
func (s *Session) Drain(ctx context.Context, least DrainClass) error {
	s.Mu.Lock()
	s.advanceLocked(Draining, least)
	s.Mu.Unlock()
	defer s.beginToClose() // also when the context panics
	_, limited := ctx.Deadline()
	mayGiveUp := limited && least == ClassNested // Client.Shutdown uses all of its time
	var left Counts
	drained := s.waitUntil(ctx, func() bool {
		left = s.countsLocked()
		return s.state == Closed || s.drainedLocked(left, mayGiveUp)
	})
	gaveUp := left.InDoubt > 0 && !s.Rejects(ClassReentry)
	held := s.Holds() // the closing ends them
	s.beginToClose()
	done := s.awaitCleanUp(ctx)
	switch {
	case !drained, gaveUp && !done:
		return withLockNames(left.abandoned(s.EndOf(ctx)), held)
	case gaveUp && s.left.InDoubt > 0:
		// Programs know an incomplete drain by the error of its deadline.
		return s.left.abandoned(fault.Marked(fault.ErrUnavailable, context.DeadlineExceeded))
	default:
		return nil
	}
}

// drainedLocked says whether a shutdown has nothing more to wait for. One that may give up does
// not wait for a server that is gone, for what ends with its lease; the clean-up still gives that
// one command timeout.
func (s *Session) drainedLocked(left Counts, mayGiveUp bool) bool {
	return left.Holds+s.calls == 0 && (left.InDoubt == 0 || mayGiveUp && left.InDoubt == left.Expiring && s.masterIsGoneLocked())
}

func (c Counts) abandoned(why error) error {
	return fmt.Errorf("closed with %d holds and %d requests in doubt left, which expire by themselves: %w", c.Holds, c.InDoubt, why)
}

// withLockNames adds the names of a few held locks to the error of a drain. The oldest holds come
// first, because they most likely lack an Unlock.
func withLockNames(err error, held []Live) error {
	const most = 3
	if len(held) == 0 {
		return err
	}
	var names []string
	for len(held) > 0 && len(names) < most {
		oldest := slices.MinFunc(held, func(a, b Live) int { return a.Since.Compare(b.Since) }).Name
		names = append(names, strconv.Quote(clip.Text(oldest)))
		held = slices.DeleteFunc(held, func(h Live) bool { return h.Name == oldest })
	}
	list := strings.Join(names, ", ")
	if len(held) > 0 {
		list += " and others"
	}
	return fmt.Errorf("%w; still held: %s", err, list)
}

// awaitCleanUp returns at most Overrun after the end of ctx.
func (s *Session) awaitCleanUp(ctx context.Context) (done bool) {
	select {
	case <-s.done:
		return true
	case <-ctx.Done():
	}
	select {
	case <-s.done:
		return true
	case <-time.After(CancelGrace):
		return false
	}
}

// Close ends everything at once: waiters and holds end with fault.ErrClosed. Keys are left to
// expire, unless their work stops within StopGrace. It blocks until the client's goroutines have
// ended, and can be called again.
func (s *Session) Close() {
	s.beginToClose()
	<-s.done
}

func (s *Session) beginToClose() {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.state == Closed {
		return
	}
	s.advanceLocked(Closed, drainClasses) // from now on no call is admitted and no hold is granted
	s.closedAt = s.Now()
	for _, p := range s.parts {
		p.EndHoldsLocked()
	}
	s.Mu.AfterUnlock(func() { go s.cleanUp() }) // after the holders were notified
}

// cleanUp gives work its StopGrace, and then the releases and the calls under way one command
// timeout: to give back what they are just being granted, and to leave the queues in Redis. Then it
// ends the goroutines and connections.
func (s *Session) cleanUp() {
	defer close(s.done)
	s.awaitWork()
	limit, cancel := context.WithTimeout(s.Life, s.Config.Timeout)
	defer cancel()
	s.waitUntil(limit, func() bool { return s.calls+s.countsLocked().InDoubt == 0 })
	s.Mu.Lock() // so that GoLocked starts no worker while Wait runs
	s.left = s.countsLocked()
	s.end()
	s.Mu.Unlock()
	s.workers.Wait()
	s.Events.AwaitEnd()
	if s.Servers != nil {
		s.Servers.Close()
	}
}
