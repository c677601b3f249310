package engine

// maxPollersPerLock limits how many AcquireAtomic calls of one client poll for the same busy lock.
// Further calls join that lock's wait queue, where only the first waiter sends requests. A limit
// per client would also slow down the calls that want other locks.
const maxPollers = 16

// pollingCallSet tracks the AcquireAtomic calls that are polling, by the key of the lock that last
// blocked each call. It is guarded by the client's mutex. The zero value is an empty set.
type pollers struct {
	keyOf map[*atomicAcquisition]string // the key of the lock that last blocked each call
	count map[string]int                // the number of polling calls per key
}

// addUnlessFull records that call now polls for the lock at key, and for no other lock. It returns
// false, and leaves call out of the set, if maxPollersPerLock calls poll for that lock already.
func (p *pollers) add(call *atomicAcquisition, key string) bool {
	p.remove(call)
	if p.count[key] >= maxPollers {
		return false
	}
	if p.keyOf == nil {
		p.keyOf = make(map[*atomicAcquisition]string)
		p.count = make(map[string]int)
	}
	p.keyOf[call] = key
	p.count[key]++
	return true
}

// remove takes a call that has stopped polling out of the set. The call need not be in the set.
func (p *pollers) remove(call *atomicAcquisition) {
	key, polls := p.keyOf[call]
	if !polls {
		return
	}
	delete(p.keyOf, call)
	p.count[key]--
	if p.count[key] == 0 {
		delete(p.count, key)
	}
}

func (p *pollers) len() int { return len(p.keyOf) }
