package engine

// maxPollers is the most calls of one client that may poll because of the same busy lock. Further
// calls join that lock's wait queue, where only the first waiter sends requests. The bound is per
// lock, because a bound per client would also slow down the calls that want other locks.
const maxPollers = 16

// pollers tracks the AcquireAtomic calls that are polling, by the key of the lock that last blocked
// each call. It is guarded by the client's mutex. The zero value is an empty set.
type pollers struct {
	keyOf map[*atomicAcquisition]string // the key of the lock that last blocked each call
	count map[string]int                // the number of polling calls per key
}

// add registers a call as a poller of key, in place of any earlier key. If the key already has
// maxPollers, add leaves the call unregistered and returns false.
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

// remove unregisters a call. It does nothing if the call is not registered.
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
