package session

import (
	"iter"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/schedule"
)

// Watchdog is the timer loop that ends and renews holds. Locks have one, and permits have another.
// It knows only when each entry is due: its user builds the requests and reads the replies. The
// session's mutex guards it.
type Watchdog[T schedule.Placed[T]] struct {
	session  *Session
	schedule schedule.Queue[T] // by the next event: a renewal, or the end of the validity
	wakeAt   clock.Instant     // when the timer fires
	earlier  chan struct{}     // capacity one: an entry is due before the timer fires
	moved    clock.Instant     // when some keys last got another master or connection
}

// NewWatchdog makes a watchdog, which does nothing before Run.
func NewWatchdog[T schedule.Placed[T]](s *Session) *Watchdog[T] {
	return &Watchdog[T]{session: s, earlier: make(chan struct{}, 1)}
}

// Run calls handleDue whenever an entry is due, until the client has closed. handleDue runs without
// the mutex, and must reschedule or remove each due entry. It must not wait for a server, or a slow
// renewal would delay the notice that another hold has ended.
//
// The loop also wakes at least every second, because timers stand still while the machine is
// suspended, and leases do not. A new hold is seldom due sooner, so it need not wake the loop.
func (w *Watchdog[T]) Run(handleDue func()) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		handleDue()
		timer.Reset(w.planSleep())
		select {
		case <-timer.C:
		case <-w.earlier:
		case <-w.session.Life.Done():
			return
		}
	}
}

func (w *Watchdog[T]) planSleep() time.Duration {
	s := w.session
	s.Mu.Lock()
	defer s.Mu.Unlock()
	now := s.Now()
	w.wakeAt = now.Add(min(s.Config.LockWatchdogTimeout/3, time.Second))
	if _, at, found := w.FirstLocked(); found {
		w.wakeAt = min(w.wakeAt, at)
	}
	return w.wakeAt.Sub(now)
}

// ScheduleLocked sets the time of an entry's next event, and reports whether the entry is new.
func (w *Watchdog[T]) ScheduleLocked(entry T, at clock.Instant) (added bool) {
	if at < w.wakeAt {
		w.wakeAt = at
		Notify(w.earlier)
	}
	return w.schedule.Set(entry, at)
}

// RemoveLocked removes an entry, and reports whether it was scheduled.
func (w *Watchdog[T]) RemoveLocked(entry T) bool { return w.schedule.Remove(entry) }

// FirstLocked returns the entry with the earliest event.
func (w *Watchdog[T]) FirstLocked() (entry T, at clock.Instant, found bool) {
	if found = w.schedule.Len() > 0; found {
		entry, at = w.schedule.First()
	}
	return entry, at, found
}

// Moved records that some keys have just got another master or connection.
func (w *Watchdog[T]) Moved() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	w.moved = w.session.Now()
}

// MovedSinceLocked reports whether the reply to a request may come from a former master. Its hold
// then needs a check.
func (w *Watchdog[T]) MovedSinceLocked(sent clock.Instant) bool { return sent < w.moved }

// HoldsAtOnce bounds how many holds are visited before other calls get the mutex. A client can have
// a million holds, and many are due at the same time.
const MaxHoldsPerVisit = 200

// VisitHolds calls visitLocked for each entry of all. It releases the mutex after every HoldsAtOnce
// entries, so all must tolerate changes, as the iteration of a map does.
func VisitHolds[T any](s *Session, all iter.Seq[T], visitLocked func(T)) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	visited := 0
	for entry := range all {
		visitLocked(entry)
		visited++
		if visited%MaxHoldsPerVisit == 0 {
			s.Mu.Without(func() {})
		}
	}
}
