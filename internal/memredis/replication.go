package memredis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Version is that of the Redis server whose replies this package has.
const Version = "7.0.15"

// Change is what one command has written, or all that a master has.
type Change struct {
	Offset  int64 // of the master after it
	All     bool  // the replica forgets what it had
	entries map[string]*entry
	history int64
}

// histories counts the ids that servers have given to their data.
var histories atomic.Int64

// RestartHistories makes the next servers get the same ids as the first ones, so that a run can be
// compared with its repetition. No server may be in use.
func RestartHistories() { histories.Store(0) }

// Replica is a replica as its master sees it.
type Replica struct {
	master *Server
	send   func(Change)
	acked  int64
}

// Attach gives a replica all that the server has, and then each change. send is called with the
// server locked, so it must not wait, nor call the server. The replica gets them by [Server.Apply],
// in their order.
func (s *Server) Attach(send func(Change)) *Replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &Replica{master: s, send: send, acked: -1}
	s.replicas, s.backlog = append(s.replicas, r), 1
	all := make(map[string]*entry, len(s.keys))
	for key, e := range s.keys {
		all[key] = e.clone()
	}
	send(Change{s.offset, true, all, s.history})
	return r
}

// Detach ends the replication.
func (r *Replica) Detach() {
	r.master.mu.Lock()
	defer r.master.mu.Unlock()
	r.master.replicas = slices.DeleteFunc(r.master.replicas, func(other *Replica) bool { return other == r })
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

// Apply makes the server a replica that has got a change.
func (s *Server) Apply(c Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica, s.backlog, s.offset = true, 1, c.Offset
	if c.All {
		s.keys, s.history, s.continues = make(map[string]*entry), c.history, 0
	}
	for key, e := range c.entries {
		if e == nil {
			delete(s.keys, key)
		} else {
			s.keys[key] = e.clone()
		}
	}
}

// Offset grows with each change, also when there are no replicas. Replicas have their master's.
func (s *Server) Offset() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.offset
}

// Promote makes a replica a master.
func (s *Server) Promote() { s.setReplica(false) }

// Demote makes a master a replica, which refuses to write from now on.
func (s *Server) Demote() { s.setReplica(true) }

func (s *Server) setReplica(replica bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.replica && !replica {
		s.history, s.continues = histories.Add(1), s.history
	}
	s.replica = replica
	if replica {
		for _, w := range slices.Clone(s.waiting) {
			w.fail(failure("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)"))
		}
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
	entries := make(map[string]*entry, len(s.changed))
	for _, key := range s.changed {
		entries[key] = s.keys[key].clone()
	}
	s.changed = s.changed[:0]
	for _, r := range s.replicas {
		r.send(Change{Offset: s.offset, entries: entries})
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

// waitForReplicas is the command WAIT. It covers all that the server has written, and not only what
// this connection has.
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
	if n := s.acknowledged(s.offset); n >= needed {
		return count(n)
	}
	w := &wait{session: c, needed: needed, offset: s.offset, stop: func() bool { return true }}
	if ms > 0 {
		w.stop = s.clock.AfterFunc(time.Duration(ms)*time.Millisecond, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if slices.Contains(s.waiting, w) {
				w.end()
			}
		})
	}
	c.waits = w
	s.waiting = append(s.waiting, w)
	return noReply{}
}

// end answers with the number of replicas.
func (w *wait) end() { w.fail(count(w.session.server.acknowledged(w.offset))) }

// fail ends it with a reply, and goes on with the requests behind it.
func (w *wait) fail(reply any) {
	c := w.session
	w.stop()
	c.server.waiting = slices.DeleteFunc(c.server.waiting, func(other *wait) bool { return other == w })
	c.waits = nil
	c.reply(reply)
	if err := c.work(); err != nil {
		c.closed = true
	}
}

func serverTime(s *Server, _ []string) any {
	return []any{strconv.FormatInt(s.now/1000, 10), strconv.FormatInt(s.now%1000*1000, 10)}
}

// info is the command INFO, with the section replication alone.
func info(s *Server, _ []string) any {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\r\n", args...) }
	line("# Replication")
	if s.replica {
		line("role:slave")
	} else {
		line("role:master")
	}
	line("connected_slaves:%d", len(s.replicas))
	for i, r := range s.replicas {
		state := "online"
		if r.acked < 0 {
			state = "wait_bgsave"
		}
		// From 1, as on a real server: 0 means that the replica has acknowledged nothing yet.
		line("slave%d:ip=10.0.0.%d,port=6379,state=%s,offset=%d,lag=0", i, i+1, state, r.acked+1)
	}
	line("master_replid:%040x", s.history)
	line("master_replid2:%040x", s.continues)
	line("repl_backlog_active:%d", s.backlog)
	return text.String()
}
