package engine

// maxPollers bounds the calls of a client that poll because of the same busy lock. Further calls
// wait in the lock's queue, where one waiter sends requests for all. A bound for the whole client
// would also slow down the calls that want other locks.
const maxPollers = 16

// pollers tracks the calls of AcquireAll that wait, by the key of the lock that last refused them.
// The engine's mutex guards it. The zero value is empty.
type pollers struct {
	keyOf map[*atomicAcquisition]string
	count map[string]int
}

// add moves a call to the pollers of a key. It returns false if the key has maxPollers already.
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

// remove does nothing for a call that does not poll.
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
