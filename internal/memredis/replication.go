package memredis

import (
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// Version is that of the Redis server whose replies this package has.
const Version = "7.0.15"

// Change is what one command has written, or all that a master has.
type Change struct {
	Offset    int64 // of the master after it
	All       bool  // the replica forgets what it had
	Asks      bool  // it is no write, but asks to acknowledge what came before it
	dataByKey map[string]*keyData
	history   int64
}

// histories counts the ids that servers have given to their data.
var histories atomic.Int64

// RestartHistories makes the next servers get the same ids as the first ones, so that a run can be
// compared with its repetition. No server may be in use.
func RestartHistories() { histories.Store(0) }

// Replica is a replica as its master sees it.
type Replica struct {
	master *Server
	link   Link
	acked  int64
	copied bool // all of its first copy was sent
}

// Link leads from a master to a replica. Its functions are called with the master locked, so they
// must not wait, nor call the master.
type Link struct {
	Address string // where the replica says that it listens
	// Send gets each change. The replica gets them by [Server.Apply], in their order.
	Send func(Change)
	// Silence is how long the master has heard nothing from the replica.
	Silence func() time.Duration
	// OnRequest: the replica does not acknowledge each change at once, so WAIT must ask for it.
	OnRequest bool
	// Listed, unless it is nil, rewrites the replica's line in INFO, as other servers have it.
	Listed func(fields string) string
}

// Attach adds a replica, which gets a copy of all keys, and then each change.
func (s *Server) Attach(link Link) *Replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &Replica{master: s, link: link, acked: -1}
	s.replicas, s.backlog = append(s.replicas, r), 1
	s.syncs++
	all := make(map[string]*keyData, len(s.keys))
	for key, e := range s.keys {
		all[key] = e.clone()
	}
	link.Send(Change{Offset: s.offset, All: true, dataByKey: all, history: s.history})
	return r
}

// Detach ends the replication.
func (r *Replica) Detach() {
	r.master.mu.Lock()
	defer r.master.mu.Unlock()
	r.master.replicas = slices.DeleteFunc(r.master.replicas, func(other *Replica) bool { return other == r })
}

// Copied tells the master that the first copy is sent. From then on it lists the replica as online,
// although that may need long to load it.
func (r *Replica) Copied() {
	r.master.mu.Lock()
	defer r.master.mu.Unlock()
	r.copied = true
}

// Acknowledge tells the master that the replica has all changes up to an offset.
func (r *Replica) Acknowledge(offset int64) {
	r.master.mu.Lock()
	defer r.master.mu.Unlock()
	r.acked = max(r.acked, offset)
	for _, w := range slices.Clone(r.master.waiting) {
		if r.master.acknowledged(w.offset) >= w.needed {
			w.end()
		}
	}
}

// Apply gives a change to a server that follows a master, and so to its own replicas.
func (s *Server) Apply(c Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog, s.offset = 1, c.Offset
	s.applied++
	if c.All {
		s.keys, s.history, s.continues = make(map[string]*keyData), c.history, 0
	}
	for key, e := range c.dataByKey {
		if e == nil {
			delete(s.keys, key)
		} else {
			s.keys[key] = e.clone()
		}
	}
	for _, r := range s.replicas {
		r.link.Send(c)
	}
}

// Offset grows with each change, also when there are no replicas. Replicas have their master's.
func (s *Server) Offset() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offset
}

// Promote makes a replica a master.
func (s *Server) Promote() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replica {
		s.replica, s.history, s.continues = false, histories.Add(1), s.history
	}
}

// Reloaded returns a new process that has loaded all of this server's data from a file. As in Redis
// 7, a replica goes on with the file's history, and a master says that it continues that history,
// exactly as a promoted replica does. With asReplica, the caller must call [Server.Follow].
func (s *Server) Reloaded(asReplica bool) *Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := New(s.clock)
	for key, e := range s.keys {
		next.keys[key] = e.clone()
	}
	next.offset, next.started = s.offset, s.clock.Now().Unix()
	switch {
	case s.backlog == 0: // the file has no history
	case asReplica:
		next.history = s.history
	default:
		next.continues, next.backlog = s.history, 1
	}
	return next
}

// Follow makes the server a replica of the one at an address. It refuses to write from now on.
// linked says whether it takes its link for working, and is called with the server locked.
func (s *Server) Follow(master string, linked func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica, s.master, s.linked = true, master, linked
	for _, w := range slices.Clone(s.waiting) {
		w.fail(failure("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"))
	}
}

// replicate gives the replicas what the command has written.
func (s *Server) replicate() {
	if len(s.changed) == 0 {
		return
	}
	s.offset++
	if len(s.replicas) == 0 {
		s.changed = s.changed[:0]
		return
	}
	entries := make(map[string]*keyData, len(s.changed))
	for _, key := range s.changed {
		entries[key] = s.keys[key].clone()
	}
	s.changed = s.changed[:0]
	for _, r := range s.replicas {
		r.link.Send(Change{Offset: s.offset, dataByKey: entries})
	}
}

func (s *Server) acknowledged(offset int64) int {
	n := 0
	for _, r := range s.replicas {
		if r.acked >= offset {
			n++
		}
	}
	return n
}

// wait is a WAIT that is open.
type wait struct {
	session *Session
	needed  int
	offset  int64
	stop    func() bool
}

// waitForReplicas is the command WAIT. It covers all that anybody had written when this connection
// ran its last command.
func waitForReplicas(c *Session, args []string) any {
	needed, errA := strconv.Atoi(args[0])
	ms, errB := strconv.Atoi(args[1])
	s := c.server
	switch {
	case errA != nil || errB != nil:
		return notInteger
	case ms < 0:
		return failure("ERR timeout is negative")
	case s.replica:
		return failure("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.")
	}
	if n := s.acknowledged(c.offset); n >= needed {
		return intReply(n)
	}
	w := &wait{session: c, needed: needed, offset: c.offset, stop: func() bool { return true }}
	if ms > 0 {
		w.stop = s.clock.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if slices.Contains(s.waiting, w) {
				w.end()
			}
		})
	}
	c.openWait = w
	s.waiting = append(s.waiting, w)
	return noReply{}
}

// askReplicas asks for acknowledgements. As in Redis, the request itself adds to the offset.
func (s *Server) askReplicas() {
	if !slices.ContainsFunc(s.replicas, func(r *Replica) bool { return r.link.OnRequest }) {
		return
	}
	s.offset++
	for _, r := range s.replicas {
		r.link.Send(Change{Offset: s.offset, Asks: true})
	}
}

// end answers with the number of replicas.
func (w *wait) end() { w.fail(intReply(w.session.server.acknowledged(w.offset))) }

// fail ends it with a reply, and goes on with the requests behind it.
func (w *wait) fail(reply any) {
	c := w.session
	w.stop()
	c.server.waiting = slices.DeleteFunc(c.server.waiting, func(other *wait) bool { return other == w })
	c.openWait = nil
	c.reply(reply)
	if err := c.runRequests(); err != nil {
		c.closed = true
	}
}

func serverTime(s *Server, _ []string) any {
	return []any{strconv.FormatInt(s.micros/1e6, 10), strconv.FormatInt(s.micros%1e6, 10)}
}
