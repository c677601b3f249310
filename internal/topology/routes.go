package topology

import (
	"slices"

	"github.com/redlatch/redlatch/config"
)

// routes is a layout: it maps each slot to the node that serves the slot. It is immutable.
type routes struct {
	masters []*Node
	sharded []bool // whether each master uses sharded pub/sub; nil if no master does
	// slots maps each slot to its master's index plus one, or to 0 if the slot has no master. It is
	// nil outside a cluster, where one master serves all keys.
	slots []uint16
}

// slot returns the hash slot of a key, or 0 if the layout has no slots.
func (l *routes) slot(key string) uint16 {
	if l.slots == nil {
		return 0
	}
	return config.Slot(key)
}

// index returns the position of a slot's master in l.masters, or -1 if the slot has no master.
func (l *routes) index(slot uint16) int {
	switch {
	case l.slots != nil:
		return int(l.slots[slot]) - 1
	case len(l.masters) > 0:
		return 0
	default:
		return -1
	}
}

// master returns the node that serves a slot, or nil.
func (l *routes) master(slot uint16) *Node {
	if i := l.index(slot); i >= 0 {
		return l.masters[i]
	}
	return nil
}

// isSharded reports whether a slot's master uses sharded pub/sub.
func (l *routes) isSharded(slot uint16) bool {
	i := l.index(slot)
	return i >= 0 && l.sharded != nil && l.sharded[i]
}

// same reports whether two layouts have the same masters, pub/sub modes and slot assignments.
func (l *routes) same(other *routes) bool {
	return slices.Equal(l.masters, other.masters) && slices.Equal(l.sharded, other.sharded) && slices.Equal(l.slots, other.slots)
}

// single returns a layout in which n serves all keys.
func single(n *Node) *routes { return &routes{masters: []*Node{n}} }

// isInitial reports whether l is the empty layout that a client has until it has found its masters.
func (l *routes) isInitial() bool { return len(l.masters) == 0 && l.slots == nil }
