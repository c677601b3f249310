package linear

import (
	"fmt"
	"hash/maphash"
	"strings"

	"github.com/anishathalye/porcupine"
)

// Model describes the allowed behaviour of one kind of lock.
type Model struct {
	checked porcupine.Model
}

// The kinds.
var (
	// Plain is a reentrant lock that one owner holds at a time.
	Plain = newModel(hold{}, stepPlain)
	// Fenced is a plain lock whose acquisitions each draw a token that is greater than all before.
	// A re-entry does so too, as in Java, or keeps its owner's first token, as in Go.
	Fenced = newModel(fencedState{}, stepFenced)
	// ReadWrite is a lock that many owners read or one writes. A writer may read too, and read on
	// when it has stopped writing; a reader can't begin to write.
	ReadWrite = newModel(readWriteState{}, stepReadWrite)
)

// newModel builds a Model from a step function. The step gets a state, a call and the call's
// answer. It returns the next state, and whether that answer is allowed.
func newModel[S interface {
	comparable
	fmt.Stringer
}](start S, step func(S, Call, Answer) (S, bool),
) Model {
	seed := maphash.MakeSeed()
	return Model{porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, output any) (bool, any) {
			next, right := step(state.(S), input.(Call), output.(Answer))
			return right, next
		},
		Hash:          func(state any) uint64 { return maphash.Comparable(seed, state.(S)) },
		DescribeState: func(state any) string { return state.(S).String() },
	}}
}

// hold is the state of an exclusive lock: its owner and hold count. A free lock is always the zero
// value, so that states can be compared with ==.
type hold struct {
	owner, count int
}

func (h hold) held() bool { return h.count > 0 }

// enter returns the state after an acquisition, and whether the owner may acquire the lock.
func (h hold) enter(owner int) (hold, bool) {
	if h.held() && h.owner != owner {
		return h, false
	}
	return hold{owner, h.count + 1}, true
}

// leave returns the state after a release, and whether the owner held the lock.
func (h hold) leave(owner int) (hold, bool) {
	switch {
	case !h.held() || h.owner != owner:
		return h, false
	case h.count == 1:
		return hold{}, true
	default:
		return hold{owner, h.count - 1}, true
	}
}

func (h hold) String() string {
	if !h.held() {
		return "nobody holds it"
	}
	return fmt.Sprintf("owner %d holds it, %d deep", h.owner, h.count)
}

func stepPlain(h hold, c Call, a Answer) (hold, bool) {
	switch c.Act {
	case Acquire:
		next, free := h.enter(c.Owner)
		return judgeAcquisition(h, next, free, c, a)
	case Release:
		next, held := h.leave(c.Owner)
		return next, a.OK == held
	case Force:
		return hold{}, a.OK == h.held()
	case Locked:
		return h, a.OK == h.held()
	default:
		return h, false
	}
}

// judgeAcquisition judges an acquisition that leads from one state to the next if it is granted,
// which it can be when the lock is free.
func judgeAcquisition[S any](now, next S, free bool, c Call, a Answer) (S, bool) {
	switch {
	case a.OK:
		return next, free
	case c.Wait > 0:
		return now, true
	default:
		return now, !free
	}
}

// fencedState is a fenced lock: the hold, its first token, and the last token that anybody was
// told.
type fencedState struct {
	hold
	first, last int64
}

func (n fencedState) String() string { return fmt.Sprintf("%v, last token %d", n.hold, n.last) }

func stepFenced(n fencedState, c Call, a Answer) (fencedState, bool) {
	if c.Act == Token { // one may have been drawn by an entry that was taken away before its owner knew of it
		return fencedState{n.hold, n.first, a.Token}, a.Token >= n.last
	}
	next, right := stepPlain(n.hold, c, a)
	switch {
	case !next.held():
		return fencedState{next, 0, n.last}, right
	case c.Act != Acquire || !a.OK || c.Owner == unseen:
		return fencedState{next, n.first, n.last}, right
	case n.held():
		return fencedState{next, n.first, max(a.Token, n.last)}, right && (a.Token == n.first || a.Token > n.last)
	default:
		return fencedState{next, a.Token, a.Token}, right && a.Token > n.last
	}
}

// readWriteState is a read/write lock: how often each owner reads, and who writes.
type readWriteState struct {
	readers [unseen + 1]uint16
	writer  hold
}

func (s readWriteState) read() bool { return s.readers != [unseen + 1]uint16{} }

func (s readWriteState) String() string {
	var reading []string
	for owner, count := range s.readers {
		if count > 0 {
			reading = append(reading, fmt.Sprintf("owner %d reads, %d deep", owner, count))
		}
	}
	return strings.Join(append(reading, "write side: "+s.writer.String()), "; ")
}

func stepReadWrite(s readWriteState, c Call, a Answer) (readWriteState, bool) {
	switch c.Side {
	case Read:
		return stepReadSide(s, c, a)
	case Write:
		return stepWriteSide(s, c, a)
	default:
		return s, false
	}
}

func stepReadSide(s readWriteState, c Call, a Answer) (readWriteState, bool) {
	next := s
	switch c.Act {
	case Acquire:
		next.readers[c.Owner]++
		return judgeAcquisition(s, next, !s.writer.held() || s.writer.owner == c.Owner, c, a)
	case Release:
		if s.readers[c.Owner] == 0 {
			return s, !a.OK
		}
		next.readers[c.Owner]--
		return next, a.OK
	case Force: // frees a lock that is only read
		freed := s.read() && !s.writer.held()
		if freed {
			next = readWriteState{}
		}
		return next, a.OK == freed
	case Locked:
		return s, a.OK == s.read()
	default:
		return s, false
	}
}

func stepWriteSide(s readWriteState, c Call, a Answer) (readWriteState, bool) {
	next := s
	switch c.Act {
	case Acquire:
		var free bool
		next.writer, free = s.writer.enter(c.Owner)
		return judgeAcquisition(s, next, free && (s.writer.held() || !s.read()), c, a)
	case Release:
		var held bool
		next.writer, held = s.writer.leave(c.Owner)
		return next, a.OK == held
	case Force: // takes the writer's read holds along
		freed := s.writer.held()
		if freed {
			next = readWriteState{}
		}
		return next, a.OK == freed
	case Locked:
		return s, a.OK == s.writer.held()
	default:
		return s, false
	}
}
