package memredis

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/redlatch/redlatch/config"
)

// Place is what a node of a cluster knows of a slot.
type Place struct {
	Master string // the address of the node that serves it; "": nobody does
	Own    bool   // this node is the one
	To     string // the address of the node to which it moves; "": it stays
	Comes  bool   // it is on its way to this node
}

// Join makes the server a node of a cluster. place says where a slot is. It is called with the
// server locked, so it must not call the server. Join must be called before the first request.
func (s *Server) Join(place func(slot uint16) Place) { s.place = place }

// keysOf are the keys of a request, or its sharded channels.
func keysOf(name string, args []string) []string {
	switch name {
	case "eval", "evalsha":
		if n, err := strconv.Atoi(args[1]); err == nil && n >= 0 && n <= len(args)-2 {
			return args[2 : 2+n]
		}
		return nil
	case "del", "exists", "ssubscribe", "sunsubscribe":
		return args
	case "dbsize", "flushall", "ping", "echo", "select", "time", "info", "script", "publish", "hello", "client", "wait",
		"subscribe", "unsubscribe", "asking", "role":
		return nil
	}
	return args[:1]
}

// missing is how many of the keys are not here.
func (s *Server) missing(keys []string) (n int) {
	for _, key := range keys {
		if s.findKeyData(key) == nil {
			n++
		}
	}
	return n
}

// redirect is the error for a request that another node must serve, and nil if this one does.
func (s *Server) redirect(name string, args []string) any {
	if s.place == nil {
		return nil
	}
	keys := keysOf(name, args)
	if len(keys) == 0 {
		return nil
	}
	slot := config.Slot(keys[0])
	if slices.ContainsFunc(keys, func(key string) bool { return config.Slot(key) != slot }) {
		return failure("CROSSSLOT Keys in request don't hash to the same slot")
	}
	missing := 0
	if !slices.Contains([]string{"spublish", "ssubscribe", "sunsubscribe"}, name) { // channels are not stored
		missing = s.missing(keys)
	}
	return s.place(slot).redirect(slot, len(keys), missing, s.asking)
}

// redirect is the error for a request with so many keys of the slot, some of which are not here.
func (p Place) redirect(slot uint16, keys, missing int, asking bool) any {
	leaves, here := p.Own && p.To != "", p.Own || p.Comes && asking
	switch {
	case leaves && missing == keys:
		return failure(fmt.Sprintf("ASK %d %s", slot, p.To))
	case here && missing > 0 && (leaves || !p.Own && keys > 1):
		return failure("TRYAGAIN Multiple keys request during rehashing of slot")
	case here:
		return nil
	case p.Master == "":
		return failure("CLUSTERDOWN Hash slot not served")
	default:
		return failure(fmt.Sprintf("MOVED %d %s", slot, p.Master))
	}
}

// asking is the command ASKING: the next request may be for a slot that is on its way to this node.
func asking(c *Session, _ []string) any {
	c.asking = true
	return ok
}

// Migrate moves a key to another server, as the command MIGRATE does.
func (s *Server) Migrate(key string, to *Server) {
	s.mu.Lock()
	s.now = s.clock.Now().UnixMilli()
	e := s.findKeyData(key)
	if e != nil {
		s.remove(key)
	}
	s.replicate()
	s.mu.Unlock()
	if e == nil {
		return
	}
	to.mu.Lock()
	defer to.mu.Unlock()
	to.keys[key] = e
	to.markChanged(key)
	to.replicate()
}

// Unserve ends the subscriptions to the sharded channels of the slots that the server no longer
// serves.
func (s *Server) Unserve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	channels := s.channels[shardedChannels]
	for _, channel := range slices.Sorted(maps.Keys(channels)) {
		if s.place(config.Slot(channel)).Own {
			continue
		}
		for _, c := range slices.Clone(channels[channel]) {
			unsubscribe(shardedChannels)(c, []string{channel})
		}
	}
}
