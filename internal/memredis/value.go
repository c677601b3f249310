package memredis

import (
	"cmp"
	"maps"
	"slices"
)

// keyData is the value and the expiry of one key. The store changes it in place, so a replica gets
// a copy.
type keyData struct {
	value   any   // string, *hash, *list or *sortedSet
	expires int64 // milliseconds since the epoch; 0: never
}

func (e *keyData) clone() *keyData {
	if e == nil {
		return nil
	}
	c := *e
	switch v := e.value.(type) {
	case *hash:
		c.value = &hash{maps.Clone(v.values), v.added}
	case *list:
		c.value = &list{slices.Clone(v.items)}
	case *sortedSet:
		c.value = &sortedSet{slices.Clone(v.members)}
	}
	return &c
}

// empty says whether the key must go: Redis keeps no empty collections.
func (e *keyData) empty() bool {
	switch v := e.value.(type) {
	case *hash:
		return len(v.values) == 0
	case *list:
		return len(v.items) == 0
	case *sortedSet:
		return len(v.members) == 0
	}
	return false
}

// hash keeps its fields in the order in which they came, as Redis does with small hashes.
type hash struct {
	values map[string]numbered
	added  int // the number of the newest field
}

type numbered struct {
	text   string
	number int
}

func (h *hash) fields() []string {
	return slices.SortedFunc(maps.Keys(h.values), func(a, b string) int { return h.values[a].number - h.values[b].number })
}

func (h *hash) set(field, value string) (added bool) {
	old, found := h.values[field]
	if !found {
		h.added++
		old.number = h.added
	}
	if h.values == nil {
		h.values = make(map[string]numbered)
	}
	h.values[field] = numbered{value, old.number}
	return !found
}

func (h *hash) remove(field string) bool {
	_, found := h.values[field]
	delete(h.values, field)
	return found
}

type list struct{ items []string }

// sortedSet has its members in the order of their scores, and of their names where those are equal.
type sortedSet struct{ members []scored }

type scored struct {
	name  string
	score float64
}

func (z *sortedSet) find(name string) int {
	return slices.IndexFunc(z.members, func(m scored) bool { return m.name == name })
}

func (z *sortedSet) remove(name string) bool {
	i := z.find(name)
	if i < 0 {
		return false
	}
	z.members = slices.Delete(z.members, i, i+1)
	return true
}

func (z *sortedSet) set(name string, score float64) (added bool) {
	added = !z.remove(name)
	i, _ := slices.BinarySearchFunc(z.members, scored{name, score}, func(a, b scored) int {
		return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.name, b.name))
	})
	z.members = slices.Insert(z.members, i, scored{name, score})
	return added
}
