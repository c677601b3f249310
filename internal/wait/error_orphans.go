package wait

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// An orphaned grant is a lock or permit that Redis may still keep for a failed call of this client,
// for example because the reply was lost. Redis refuses other calls because of it, although no
// caller works under it. So such a refusal is no evidence of another owner.

// errOrphan is the error of a call that gave up waiting for the release of an orphaned grant.
var errOrphan = reqerr.MarkFailedRequest(fault.Marked(
	errors.New("an earlier call from this client may still hold it, and its release is not confirmed yet"), reqerr.ErrNoAnswer))

// orphans holds the orphaned grants of one client. They are numbered in order, so that a call need
// not wait for grants that were orphaned after its latest attempt.
type orphans struct {
	// byName holds the orphaned grants on each Redis key, the oldest first.
	byName map[string][]orphan
	// last is the number of the newest orphaned grant. Numbers begin at 1.
	last uint64
}

// orphan is one orphaned grant. See AddOrphanLocked for its fields.
type orphan struct {
	number               uint64
	gone                 <-chan struct{} // closed when the grant is gone
	speedUpReleaseLocked func()
}

// AddOrphanLocked registers an orphaned grant on the Redis key name. When the grant is resolved,
// the caller must call RemoveOrphanLocked and then close gone. speedUpReleaseLocked is called when
// a call wants that key, and lets the grant's release pass a backlog of other releases.
func (qs *Queues[C]) AddOrphanLocked(name string, gone <-chan struct{}, speedUpReleaseLocked func()) {
	all := &qs.orphans
	if !slices.ContainsFunc(all.byName[name], func(o orphan) bool { return o.gone == gone }) {
		all.last++
		all.byName[name] = append(all.byName[name], orphan{all.last, gone, speedUpReleaseLocked})
	}
}

// RemoveOrphanLocked unregisters an orphaned grant, and must be called before gone is closed. It
// does nothing if gone is not registered.
func (qs *Queues[C]) RemoveOrphanLocked(name string, gone <-chan struct{}) {
	all := qs.orphans.byName
	if rest := slices.DeleteFunc(all[name], func(o orphan) bool { return o.gone == gone }); len(rest) > 0 {
		all[name] = rest
	} else {
		delete(all, name)
	}
}

// HasOrphanLocked reports whether Redis may still keep a grant on the key name for a failed call of
// this client. If so, the lock must not be acquired together with other locks in one request. Such
// a request has no Waiter, and only a Waiter can wait for the orphaned grant's release.
func (qs *Queues[C]) HasOrphanLocked(name string) bool { return len(qs.orphans.byName[name]) > 0 }

// checkOrphansLocked runs before each attempt, and records in lastOrphan whether the key has an
// orphaned grant. That includes grants that are younger than the call, because the attempt of the
// waiter before may have left a grant. The method speeds up the releases of all these grants,
// because each of them can block the call.
func (w *Waiter[C]) checkOrphansLocked() {
	// A fair waiter has its place after its first refusal, so no later call can get ahead of it.
	if hasPlace := w.params.Fair && w.refused; !hasPlace {
		w.lastOrphan = w.queues.orphans.last
	}
	older := w.olderOrphansLocked()
	if len(older) == 0 {
		w.lastOrphan = 0
	}
	for _, grant := range older {
		grant.speedUpReleaseLocked()
	}
}

// behindOrphan reports whether an orphaned grant may have caused the call's latest refusal.
func (w *Waiter[C]) behindOrphan() bool { return w.lastOrphan != 0 }

// olderOrphansLocked returns the orphaned grants on the call's key that are older than its latest
// attempt.
func (w *Waiter[C]) olderOrphansLocked() []orphan {
	if !w.behindOrphan() {
		return nil
	}
	all := w.queues.orphans.byName[w.params.Key.Name]
	if newer := slices.IndexFunc(all, func(o orphan) bool { return o.number > w.lastOrphan }); newer >= 0 {
		return all[:newer]
	}
	return all
}

// nextOrphanLocked returns the channel of an orphaned grant that is older than the latest attempt,
// or nil if none remains. It takes the newest, which is usually released last.
func (w *Waiter[C]) nextOrphanLocked() <-chan struct{} {
	older := w.olderOrphansLocked()
	if len(older) == 0 {
		return nil
	}
	return older[len(older)-1].gone
}

// wakeFirstIfOrphansGone makes the first waiter try again if its refusal may have been due to
// orphaned grants that are now gone. Such a refusal does not show whether another owner has the
// lock. Without a new attempt, the waiters behind would time out with no evidence, and report that
// Redis is not replying.
func (w *Waiter[C]) wakeFirstIfOrphansGone() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if first := w.queue.first; first.behindOrphan() && first.nextOrphanLocked() == nil {
		first.WakeLocked()
	}
}

// awaitOrphans sleeps until the key has no orphaned grant that is older than the latest attempt. It
// returns errOrphan if ctx is done or one command timeout passes first.
func (w *Waiter[C]) awaitOrphans(ctx context.Context) error {
	// Use a timer and not a context derived from ctx. A derived context would read ctx from its
	// timer's goroutine, possibly after the call has returned.
	timeout := time.After(w.session.Timeouts.Command)
	for {
		w.session.Mu.Lock()
		gone := w.nextOrphanLocked()
		w.session.Mu.Unlock()
		if gone == nil {
			return nil
		}
		select {
		case <-gone:
		case <-w.rejectedByShutdown():
			return fault.ErrClosed
		case <-timeout:
			return errOrphan
		case <-ctx.Done():
			return errOrphan
		}
	}
}
