package sim_test

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
)

// layout says which master of a cluster serves a slot. It never changes, a new one replaces it. A
// node can have an old one for a while. There are two groups, so a slot that has left the one is in
// the other.
type layout struct {
	number  int
	masters [2]*host
	epochs  [2]int
	moved   map[uint16]bool
	slots   [2]string // as CLUSTER NODES has them
}

func (l *layout) group(slot uint16) int {
	g := int(slot) * 2 / config.Slots
	if l.moved[slot] {
		g = 1 - g
	}
	return g
}

func (l *layout) newEpoch() int { return max(l.epochs[0], l.epochs[1]) + 1 }

// describe writes down the slots of the groups.
func (l *layout) describe() {
	l.slots = [2]string{}
	first := 0
	add := func(next int) {
		if first < next {
			l.slots[l.group(uint16(first))] += fmt.Sprintf(" %d-%d", first, next-1) //nolint:gosec // below 16384
		}
		first = next
	}
	borders := append(slices.Sorted(maps.Keys(l.moved)), config.Slots/2)
	slices.Sort(borders)
	for _, slot := range borders {
		add(int(slot))
		if l.moved[slot] {
			add(int(slot) + 1)
		}
	}
	add(config.Slots)
}

// buildCluster makes two masters with a replica each.
func (s *simulation) buildCluster() {
	clock := s.newClock()
	s.layout = &layout{epochs: [2]int{1, 2}, moved: make(map[uint16]bool)}
	for i := range s.layout.masters {
		s.addGroup("node", 2, clock)
		s.layout.masters[i] = s.groups[i].master
	}
	s.layout.describe()
	for _, h := range s.hosts {
		h.knows = s.layout
		h.server.Join(func(slot uint16) memredis.Place { return s.place(h, slot) })
		h.server.Intercept(func(args []string) (any, bool) {
			switch strings.ToUpper(args[0]) {
			case "CLUSTER":
				return s.clusterNodes(h), true
			case "PUBSUB":
				return []any{}, true
			}
			return nil, false
		})
	}
}

func (h *host) address() string { return net.JoinHostPort(h.ip, port) }

func (h *host) id() string {
	return fmt.Sprintf("%s-%d", strings.ReplaceAll(h.name, " ", ""), h.exchanged)
}

// place is what a node believes of a slot.
func (s *simulation) place(h *host, slot uint16) memredis.Place {
	master := h.knows.masters[h.knows.group(slot)]
	p := memredis.Place{Master: master.address(), Own: master == h}
	if m := s.moving; m != nil && m.slot == slot {
		p.Comes = h == m.to
		if h == m.from {
			p.To = m.to.address()
		}
	}
	return p
}

// clusterNodes is what a node answers to CLUSTER NODES.
func (s *simulation) clusterNodes(h *host) string {
	var text strings.Builder
	for _, n := range s.hosts {
		if n.forgotten {
			continue
		}
		g := n.group.number
		master := h.knows.masters[g]
		flags, follows, slots := "slave", master.id(), ""
		if n == master {
			flags, follows, slots = "master", "-", h.knows.slots[g]
		}
		if n == h {
			flags = "myself," + flags
		}
		if n.isGivenUp() {
			flags += ",fail"
		}
		silence := max(n.silence(), h.silence())
		ping, pong := int64(0), h.clock.Now().Add(-silence).UnixMilli()
		if n != h && silence > 0 {
			ping = pong
		}
		if n != h && silence > downAfter && !n.isGivenUp() {
			flags += ",fail?"
		}
		fmt.Fprintf(&text, "%s %s@1%s %s %s %d %d %d connected%s\n", n.id(), n.address(), port, flags, follows, ping, pong, h.knows.epochs[g], slots)
	}
	return text.String()
}

// announce makes a new layout, which some nodes know at once, and the others soon.
func (s *simulation) announce(change func(*layout), first ...*host) {
	if s.layout == nil {
		return
	}
	next := *s.layout
	next.number, next.moved = next.number+1, maps.Clone(next.moved)
	change(&next)
	next.describe()
	s.layout = &next
	for _, h := range s.hosts {
		if slices.Contains(first, h) {
			s.learn(h, &next)
		} else if !h.replaced { // that one is cut off
			s.after(time.Duration(s.rnd.Int64N(int64(learnWithin))), func() { s.learn(h, &next) })
		}
	}
}

func (s *simulation) learn(h *host, l *layout) {
	if l != nil && h.knows.number < l.number && !h.replaced {
		h.knows = l
		h.server.Unserve()
	}
}

// groupOf is the group that serves a key.
func (s *simulation) groupOf(key string) *group {
	if s.layout == nil {
		return s.groups[0]
	}
	return s.groups[s.layout.group(config.Slot(key))]
}

// homes are the masters that have a key, or would get it. Red locks have several.
func (s *simulation) homes(key string) []*host {
	if s.layout != nil {
		return s.home(key).alone[:]
	}
	if s.masters == nil { // it is asked after each event
		for _, g := range s.groups {
			s.masters = append(s.masters, g.master)
		}
	}
	return s.masters
}

// home is the master of a cluster that has a key, or would get it.
func (s *simulation) home(key string) *host {
	if m := s.moving; m != nil && config.Slot(key) == m.slot {
		if there, _ := m.to.server.Do("EXISTS", key); there == int64(1) {
			return m.to
		}
	}
	return s.groupOf(key).master
}

// move is a slot on its way from one master to the other.
type move struct {
	slot     uint16
	from, to *host
}

// moveSlot moves the slot of a lock, with one key after the other.
func (s *simulation) moveSlot(length time.Duration) {
	if s.layout == nil || s.groups[0].busy || s.groups[1].busy {
		return
	}
	lock := s.aName()
	from := s.groupOf(lock)
	m := &move{config.Slot(lock), from.master, s.groups[1-from.number].master}
	s.log("the slot of %s moves to %s within %v", lock, m.to.name, length)
	s.moving, s.groups[0].busy, s.groups[1].busy = m, true, true
	for range 3 {
		s.after(time.Duration(s.rnd.Int64N(int64(length)+1)), func() { s.moveKeys(m, 1) })
	}
	s.after(length+1, func() {
		s.moveKeys(m, 1000)
		s.log("the slot of %s has moved", lock)
		s.moving, s.groups[0].busy, s.groups[1].busy, s.moved = nil, false, false, time.Now()
		s.announce(func(l *layout) {
			l.moved[m.slot] = !l.moved[m.slot]
			l.epochs[1-from.number] = l.newEpoch()
		}, m.from, m.to)
	})
}

// moveKeys moves some keys of a slot.
func (s *simulation) moveKeys(m *move, most int) {
	for _, key := range m.from.server.Keys() {
		if config.Slot(key) == m.slot && most > 0 {
			s.log("%s moves", key)
			m.from.server.Migrate(key, m.to.server)
			most--
		}
	}
}

// clusterServers are the nodes as a process calls them.
func (s *simulation) clusterServers(p *process) []config.Servers {
	var addresses []string
	for _, h := range s.hosts {
		addresses = append(addresses, "redis://"+p.addressOf(h))
	}
	return []config.Servers{config.Cluster(addresses...)}
}
