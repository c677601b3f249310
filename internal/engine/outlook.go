package engine

import (
	"hash/maphash"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// This file predicts, without a request, whether an attempt for a lock would succeed. A multi-lock
// uses the prediction to size its batches. A mistake costs time, but cannot affect exclusion.

// contendedMarkTTL is how long a lock counts as contended after a multi-lock has waited for it.
const contendedMarkTTL = 2 * time.Second

// recentlyContendedLocks remembers the locks for which a multi-lock has recently had to wait. It is
// a hash table of fixed size, so a new lock can replace an older lock. The client's mutex guards
// the table.
type recentlyContendedLocks [256]struct {
	hash  uint64
	until clock.Instant
}

func (c *recentlyContendedLocks) addLockKey(key string, now clock.Instant) {
	hash := maphash.String(lockHashSeed, key)
	record := &c[hash%uint64(len(c))]
	record.hash, record.until = hash, now.Add(contendedMarkTTL)
}

func (c *recentlyContendedLocks) hasLockKey(key string, now clock.Instant) bool {
	hash := maphash.String(lockHashSeed, key)
	record := &c[hash%uint64(len(c))]
	return record.hash == hash && now < record.until
}

// markLockRecentlyContended makes SeemsFree return false for a while, after a wait for l.
func (e *Engine) markLockRecentlyContended(l *Lock) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.recentlyContended.addLockKey(l.Key, e.now())
}

// heldOrAwaitedLocallyLocked reports whether this client holds l exclusively, or waits for l.
func (l *Lock) heldOrAwaitedLocallyLocked() bool {
	e := l.Engine
	return e.holdIndex.exclusiveOwnerByLock[maphash.String(lockHashSeed, l.Key)] != nil || e.waitQueues.FirstLocked(l.waitQueueKey(0)) != nil
}

// SeemsFree reports whether the client expects to get the lock at once. It returns false if the
// client holds the lock or waits for the lock, or if a multi-lock has recently waited for the lock.
func (l *Lock) SeemsFree() bool {
	e := l.Engine
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return !l.heldOrAwaitedLocallyLocked() && !e.recentlyContended.hasLockKey(l.Key, e.now())
}
