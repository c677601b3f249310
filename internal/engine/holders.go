package engine

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/redlatch/redlatch/internal/lease"
)

// errGrantedAgain begins as errHolderGone does, because it is the same loss.
var errGrantedAgain = fmt.Errorf("%w; it has granted the lock to another owner of this client", errHolderGone)

// holders finds live holds by their lock, so that one client never trusts two owners of it.
//
// Its keys are hashes, which take half of the memory of strings. So what it finds must be compared.
// Readers are only counted: they are searched for after a loss alone.
type holders struct {
	exclusive map[uint64]*ownerState // by the key, or for a group by the key and each value
	readers   map[uint64]int         // by the key
}

var holdersSeed = maphash.MakeSeed()

func newHolders() holders { return holders{make(map[uint64]*ownerState), make(map[uint64]int)} }

// hashes yields the keys of a lock in holders.
func (l *Lock) hashes(yield func(uint64) bool) {
	if l.Kind.Values == nil {
		yield(maphash.String(holdersSeed, l.Key))
	}
	for _, value := range l.Kind.Values {
		if !yield(maphash.Comparable(holdersSeed, [2]string{l.Key, value})) {
			return
		}
	}
}

// addHolderLocked enters a new hold, and ends the holds that its grant has disproved.
func (e *Engine) addHolderLocked(hold *Hold) {
	for hash := range hold.lock.hashes {
		if other := e.holders.exclusive[hash]; other != nil {
			e.displaceLocked(other, hold)
		}
		if hold.mode() == lease.Shared {
			e.holders.readers[hash]++
			continue
		}
		e.holders.exclusive[hash] = hold.ownerState
		if e.holders.readers[hash] > hold.ownerState.countLocked(lease.Shared) {
			for other := range e.ownerStates.all() {
				e.displaceLocked(other, hold)
			}
		}
	}
}

// removeHolderLocked is for a hold that its holding does not list any more.
func (e *Engine) removeHolderLocked(hold *Hold) {
	for hash := range hold.lock.hashes {
		switch o := hold.ownerState; {
		case hold.mode() == lease.Shared && e.holders.readers[hash] > 1:
			e.holders.readers[hash]--
		case hold.mode() == lease.Shared:
			delete(e.holders.readers, hash)
		case e.holders.exclusive[hash] == o && o.countLocked(lease.Exclusive) == 0:
			delete(e.holders.exclusive, hash)
		}
	}
}

// displaceLocked ends the holds of another owner that can't exist beside a grant. Answers can
// overtake each other, so the grant may be the older one of the two: the server is asked about it.
func (e *Engine) displaceLocked(other *ownerState, granted *Hold) {
	if other.thread == granted.ownerState.thread || !other.lock.Overlaps(granted.lock) {
		return
	}
	if slices.ContainsFunc(other.holds, func(hold *Hold) bool { return hold.Since > granted.Since }) {
		e.checkHoldsLocked(other)
	} else {
		e.loseLocked(other, errGrantedAgain)
	}
	e.checkHoldsLocked(granted.ownerState)
}
