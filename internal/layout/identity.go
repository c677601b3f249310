package layout

import (
	"strconv"
	"time"
)

// Identity is what a new connection has learnt about the server process that it reached. Proxies
// and ACLs can hide any part.
type Identity struct {
	Host  string // the IP address that was dialled; empty for a socket, and with a Dialer
	RunID string // names the process
	// History and Continues are the replication ids, as in [Role]. They show which master has
	// replaced which, but a process changes them when it is promoted or gets its first replica.
	History, Continues string

	Replica    bool
	Replicas   int  // that the server lists
	Replicated bool // the server has replicas, or has lately had or been a replica

	// Started is the latest time at which the process can have started. Unless TellsAge is set, that
	// is the time of the reply.
	Started  time.Time
	TellsAge bool
}

// ReadIdentity reads the sections server and replication of INFO, which were received at now.
func ReadIdentity(server, replication string, now time.Time) Identity {
	r := ReadReplication(replication)
	id := Identity{
		RunID: Info(server).Field("run_id"), History: r.History, Continues: Info(replication).Field("master_replid2"),
		Replica: r.Demoted, Replicas: len(r.Replicas), Replicated: r.Backlog || len(r.Replicas) > 0, Started: now,
	}
	if uptime, err := strconv.ParseInt(Info(server).Field("uptime_in_seconds"), 10, 33); err == nil {
		// Redis subtracts whole seconds, so the uptime can be almost a second too long.
		id.Started, id.TellsAge = now.Add(-time.Duration(max(uptime-1, 0))*time.Second), true
	}
	return id
}

// SameProcess reports whether the ids prove that two identities are of one process.
func (id Identity) SameProcess(other Identity) bool {
	if id.RunID != "" && other.RunID != "" {
		return id.RunID == other.RunID
	}
	return id.History != "" && id.History == other.History && id.Replica == other.Replica
}

// Succeeds reports whether the server's data comes from a promoted replica of old.
func (id Identity) Succeeds(old Identity) bool {
	return old.History != "" && id.Continues == old.History && id.History != old.History
}

func (id Identity) anonymous() bool { return id.RunID == "" && id.History == "" }

// WriteTest is the result of setting a key over a new connection, and deleting the key over the
// known connection. The test recognises a server whose ids are hidden, or change with each reply.
type WriteTest uint8

// The results of the test.
const (
	Untested     WriteTest = iota
	SameKeys               // the known connection has deleted the key
	OtherKeys              // the known connection has not found the key
	NewRefuses             // the key could not be set
	KnownRefuses           // the key was set, but the known connection could not write
)

// Encounter has the facts about a new connection to the address of a known server.
type Encounter struct {
	Known, Met Identity
	Connected  bool // the known server has just replied on an older connection
	Doubted    bool // the new connection was made because the address may have moved
	LastResort bool // requests need the new connection, and several tries have met no master
	Repeated   bool // several new connections in a row have met a [Rival]
	// BothListed says that the two servers are at different hosts, and the host name has both.
	BothListed bool
	// WentBack says that the address has led only to the predecessor for longer than a failover takes.
	WentBack bool
	Test     WriteTest
}

// Verdict says what follows from an [Encounter].
type Verdict uint8

// The verdicts.
const (
	Stay        Verdict = iota // another server, and no reason to leave the known server
	Predecessor                // as Stay, for the master that the known server has replaced
	Rival                      // as Stay, for a master that a balancer may offer beside the known server
	Same                       // the connection leads to the known server
	Move                       // another server, which replaces the known server
	NeedsTest                  // only a [WriteTest] can tell
)

// Judge decides whether a new connection has reached another master, and whether that master is the
// successor. A working master is left only for another master, because new clients go there.
func (e Encounter) Judge() Verdict {
	known, met := e.Known, e.Met
	switch {
	case known.SameProcess(met), e.Test == SameKeys, e.presumedSame():
		return Same
	case !met.Replica && known.Succeeds(met) && !e.WentBack:
		return Predecessor
	case !met.Replica && (!e.Connected || known.Replica || met.Succeeds(known)):
		return Move
	case !e.Connected && (e.LastResort || known.Replica && !e.Doubted):
		return Move // a replica serves reads, and its refusal of writes names the trouble
	case !e.Connected:
		return Stay
	default:
		return e.judgeByTest()
	}
}

// presumedSame takes the host for the server where ids are hidden, unless there is a doubt that a
// test can settle.
func (e Encounter) presumedSame() bool {
	return (e.Known.anonymous() || e.Met.anonymous()) && e.Known.Host == e.Met.Host && (!e.Doubted || !e.Connected)
}

func (e Encounter) judgeByTest() Verdict {
	switch {
	case e.Test == Untested:
		return NeedsTest
	case e.Met.Replica, e.Test == NewRefuses, e.Test == OtherKeys && e.BothListed:
		return Stay
	case e.Test == OtherKeys && e.Met.Host == e.Known.Host && !e.Repeated && !e.WentBack:
		return Rival // an old master that has restarted has lost the ids of a predecessor
	default:
		return Move
	}
}
