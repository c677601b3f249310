package layout

import (
	"cmp"
	"iter"
	"math"
	"math/bits"

	"github.com/redlatch/redlatch/config"
)

// Claim says that a master serves slots.
type Claim struct {
	Master string // a node's id; below sentinels the master's address
	Epoch  uint64
	Slots  SlotSet

	// How well it is founded.

	own      bool // the master said so itself
	votes    int  // how many servers said so when they were asked last
	majority bool // these are more than half of the known ones
	InForce  bool // the master has slots in the layout in force
}

// remembered says whether a claim is in force although nobody has repeated it in its epoch.
func (c Claim) remembered() bool { return c.InForce && c.votes == 0 }

// with is what two claims for one master amount to. Within an epoch a master can get further slots,
// and others can believe that it has some which it has given away: there its own word decides.
func (c Claim) with(newer Claim) Claim {
	switch {
	case c.Master == "" || newer.Epoch > c.Epoch:
		newer.InForce = c.InForce
		return newer
	case newer.Epoch < c.Epoch:
		return c
	case newer.own:
		c.Slots, c.own = newer.Slots, true
	case !c.own:
		c.Slots.add(newer.Slots)
	}
	c.votes += newer.votes
	return c
}

// compare ranks claims to one slot: the higher epoch has it. Within an epoch that is the master
// which a majority names, or else the one that has slots already.
func (c Claim) compare(other Claim) int {
	return cmp.Or(cmp.Compare(c.Epoch, other.Epoch), cmp.Compare(c.support(), other.support()))
}

func (c Claim) support() int {
	switch {
	case c.majority:
		return 2
	case c.InForce:
		return 1
	default:
		return 0
	}
}

// SlotSet is a set of slots, with a bit for each; nil has none. Claims share it, so it is only
// filled while it is made.
type SlotSet []uint64

const slotWords = config.Slots / 64

// SlotRange returns the set of all slots from the first to the last.
func SlotRange(first, last int) SlotSet {
	s := make(SlotSet, slotWords)
	s.fill(first, last)
	return s
}

func (s SlotSet) fill(first, last int) {
	for i := first / 64; i <= last/64; i++ {
		from, to := max(first-64*i, 0), min(last-64*i, 63)
		s[i] |= math.MaxUint64 << from & (math.MaxUint64 >> (63 - to))
	}
}

// all goes through the slots in ascending order.
func (s SlotSet) all() iter.Seq[int] {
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
func (s *SlotSet) add(other SlotSet) {
	both := make(SlotSet, slotWords)
	copy(both, *s)
	for i, word := range other {
		both[i] |= word
	}
	*s = both
}
