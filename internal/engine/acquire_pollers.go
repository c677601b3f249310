package engine

// maxPollersPerLock limits how many AcquireAtomic calls of one client poll for the same busy lock.
// Further calls join that lock's wait queue, where only the first waiter sends requests. A limit
// per client would also slow down the calls that want other locks.
const maxPollersPerLock = 16

// pollingCallSet tracks the AcquireAtomic calls that are polling, by the key of the lock that last
// blocked each call. It is guarded by the client's mutex. The zero value is an empty set.
type pollingCallSet struct {
	lockKeyByCall  map[*atomicAcquisition]string // the key of the lock that last blocked each call
	countByLockKey map[string]int                // the number of polling calls per key
}

// addUnlessFull records that call now polls for the lock at key, and for no other lock. It returns
// false, and leaves call out of the set, if maxPollersPerLock calls poll for that lock already.
func (p *pollingCallSet) addUnlessFull(call *atomicAcquisition, key string) bool {
	p.remove(call)
	if p.countByLockKey[key] >= maxPollersPerLock {
		return false
	}
	if p.lockKeyByCall == nil {
		p.lockKeyByCall = make(map[*atomicAcquisition]string)
		p.countByLockKey = make(map[string]int)
	}
	p.lockKeyByCall[call] = key
	p.countByLockKey[key]++
	return true
}

// remove takes a call that has stopped polling out of the set. The call need not be in the set.
func (p *pollingCallSet) remove(call *atomicAcquisition) {
	key, polls := p.lockKeyByCall[call]
	if !polls {
		return
	}
	delete(p.lockKeyByCall, call)
	p.countByLockKey[key]--
	if p.countByLockKey[key] == 0 {
		delete(p.countByLockKey, key)
	}
}

func (p *pollingCallSet) len() int { return len(p.lockKeyByCall) }
