package topology

import (
	"cmp"
	"iter"
	"math"
	"math/bits"

	"github.com/redlatch/redlatch/config"
)

// claim says that a master serves slots.
type claim struct {
	master string // a node's id; below sentinels the master's address
	epoch  uint64
	slots  slotSet

	// How well it is founded.

	own      bool // the master said so itself
	votes    int  // how many servers said so when they were asked last
	majority bool // these are more than half of the known ones
	inForce  bool // the master has slots in the layout in force
}

// remembered says whether a claim is in force although nobody has repeated it in its epoch.
func (c claim) remembered() bool { return c.inForce && c.votes == 0 }

// with is what two claims for one master amount to. Within an epoch a master can get further slots,
// and others can believe that it has some which it has given away: there its own word decides.
func (c claim) with(newer claim) claim {
	switch {
	case c.master == "" || newer.epoch > c.epoch:
		newer.inForce = c.inForce
		return newer
	case newer.epoch < c.epoch:
		return c
	case newer.own:
		c.slots, c.own = newer.slots, true
	case !c.own:
		c.slots.add(newer.slots)
	}
	c.votes += newer.votes
	return c
}

// compare ranks claims to one slot: the higher epoch has it. Within an epoch that is the master
// which a majority names, or else the one that has slots already.
func (c claim) compare(other claim) int {
	return cmp.Or(cmp.Compare(c.epoch, other.epoch), cmp.Compare(c.standing(), other.standing()))
}

func (c claim) standing() int {
	switch {
	case c.majority:
		return 2
	case c.inForce:
		return 1
	default:
		return 0
	}
}

// slotSet is a set of slots, with a bit for each; nil has none. Claims share it, so it is only
// filled while it is made.
type slotSet []uint64

const slotWords = config.Slots / 64

// slotRange returns the set of all slots from the first to the last.
func slotRange(first, last int) slotSet {
	s := make(slotSet, slotWords)
	s.fill(first, last)
	return s
}

func (s slotSet) fill(first, last int) {
	for i := first / 64; i <= last/64; i++ {
		from, to := max(first-64*i, 0), min(last-64*i, 63)
		s[i] |= math.MaxUint64 << from & (math.MaxUint64 >> (63 - to))
	}
}

// all goes through the slots in ascending order.
func (s slotSet) all() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(64*i + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}

// add replaces the set by one that has the other's slots, too.
func (s *slotSet) add(other slotSet) {
	both := make(slotSet, slotWords)
	copy(both, *s)
	for i, word := range other {
		both[i] |= word
	}
	*s = both
}
