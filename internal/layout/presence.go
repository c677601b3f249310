package layout

import "sync/atomic"

// Presence answers the question whether a master has replicas. A higher value is stronger evidence
// that another server can take over.
type Presence uint32

// The values of Presence, in rising order.
const (
	Unread   Presence = iota // nothing is known
	Absent                   // the master has no replica, and no sign of a former replica
	Traces                   // the master keeps a backlog, so it has lately been copied or been a replica
	Promoted                 // the master has replaced another master, whose replicas may join within seconds
	Present                  // the master has a replica, even if that replica still loads its data
)

// ShowsReplication reports whether the master takes part in replication, or lately has. Another
// server may then have a copy of the master's data, and may take over.
func (p Presence) ShowsReplication() bool { return p >= Traces }

// Presence returns what the list says about the master's replicas.
func (r Replication) Presence() Presence {
	switch {
	case len(r.Replicas) > 0:
		return Present
	case r.Backlog:
		return Traces
	default:
		return Absent
	}
}

// Sightings keeps the highest [Presence] that a client has seen. The value never falls, because a
// master that lists no replica any more may only be cut off from its replicas. The zero value is
// Unread. It is safe for concurrent use.
type Sightings struct{ highest atomic.Uint32 }

// Highest returns the highest value that was passed to Note.
func (s *Sightings) Highest() Presence { return Presence(s.highest.Load()) }

// Note records p, if p is higher than all earlier values.
func (s *Sightings) Note(p Presence) {
	for before := s.Highest(); before < p; before = s.Highest() {
		s.highest.CompareAndSwap(uint32(before), uint32(p))
	}
}
