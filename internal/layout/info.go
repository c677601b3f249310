package layout

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
)

// Info is a reply to INFO or to CLUSTER INFO.
type Info string

// Fields yields the name and the value of each field.
func (i Info) Fields(yield func(name, value string) bool) {
	for line := range strings.Lines(string(i)) {
		if name, value, is := strings.Cut(strings.TrimSpace(line), ":"); is && !yield(name, value) {
			return
		}
	}
}

// Field returns the value of a field, or "" if the reply lacks that field.
func (i Info) Field(name string) string {
	for key, value := range i.Fields {
		if key == name {
			return value
		}
	}
	return ""
}

// Number returns the value of a field as a number, or 0 if the field is missing or no number.
func (i Info) Number(name string) int64 {
	n, _ := strconv.ParseInt(i.Field(name), 10, 64)
	return n
}

// ReplicaOf returns the address of a replica's master. The result is false for a master.
func (i Info) ReplicaOf() (master string, is bool) {
	return net.JoinHostPort(i.Field("master_host"), i.Field("master_port")), i.Field("role") == "slave"
}

// TellsEvictionPolicy reports whether the text has the server's maxmemory-policy.
func (i Info) TellsEvictionPolicy() bool { return i.Field("maxmemory_policy") != "" }

// EvictionPolicy returns the maxmemory-policy of a server that deletes keys when its memory is
// full, and otherwise "". Each such policy can delete a held lock, because lock keys have a TTL. A
// server that hides its policy is assumed not to evict, and a server that hides its memory limit is
// assumed to have a limit.
func (i Info) EvictionPolicy() string {
	if policy := i.Field("maxmemory_policy"); policy != "noeviction" && i.Field("maxmemory") != "0" {
		return policy
	}
	return ""
}

// Replication is what a master says of its replicas in INFO replication.
type Replication struct {
	History string // the replication id, as in Role
	Demoted bool   // the server is a replica itself
	// Backlog says that the master keeps the writes that replicas may have missed. The master does so
	// for an hour after its last replica has left, or after it was a replica itself.
	Backlog  bool
	Replicas []Replica // the highest offset first
	// ToolOffsets has the offset that each tool has acknowledged. A tool is no replica, but WAIT
	// counts it; see [IsTool].
	ToolOffsets []int64
	// Syncs is how often a replica has connected. It is 0 unless the reply has the section stats.
	Syncs int64
	// Presumed says that the master refuses INFO, so the list comes from other servers. See [Presume].
	Presumed bool
	// Counted says that the master lists no replica, so Replicas comes from connected_slaves.
	Counted bool
}

// Replica is a line such as "slave0:ip=…,port=…,state=online,offset=7,lag=0".
type Replica struct {
	Address string // the address that the master reports; unique within the list
	Online  bool   // the replica has received the initial data, but may still be loading it
	Offset  int64  // the replication offset that the replica has acknowledged
	Lag     int    // whole seconds since the master has heard from the replica; -1 if unknown
}

// maxReplicas limits the replicas that are read from one reply, so that a wrong reply costs little.
const maxReplicas = 1000

// ReadReplication reads INFO replication. Servers differ in which fields they have, and in their
// order. Some servers only count their replicas. Redis 8.4 includes the targets of moving slots in
// that count.
func ReadReplication(text string) Replication {
	info := Info(text)
	r := Replication{
		History: info.Field("master_replid"), Demoted: info.Field("role") == "slave",
		Backlog: info.Field("repl_backlog_active") == "1",
		Syncs:   info.Number("sync_full") + info.Number("sync_partial_ok"),
	}
	hasLines := false
	for key, value := range info.Fields {
		if strings.HasPrefix(key, "slave") && strings.Contains(value, "=") && len(r.Replicas)+len(r.ToolOffsets) < maxReplicas {
			hasLines = true
			switch listed := readReplica(value); {
			case IsTool(listed.Address):
				r.ToolOffsets = append(r.ToolOffsets, listed.Offset)
			case !isRDBChannel(value):
				r.addReplica(listed)
			}
		}
	}
	if !hasLines {
		for range min(info.Number("connected_slaves"), maxReplicas) {
			r.addReplica(Replica{Online: true, Lag: -1})
		}
		r.Counted = len(r.Replicas) > 0
	}
	slices.SortStableFunc(r.Replicas, func(a, b Replica) int { return cmp.Compare(b.Offset, a.Offset) })
	return r
}

// isRDBChannel says whether a line is Valkey's second connection to a replica, which only carries
// the copy of a dual-channel sync. The replica has its own line before it can acknowledge a write.
func isRDBChannel(line string) bool {
	return slices.Contains(strings.Split(line, ","), "type=rdb-channel")
}

// addReplica appends a replica to the list, and makes its address unique. Replicas behind one NAT
// can have the same address.
func (r *Replication) addReplica(next Replica) {
	if slices.ContainsFunc(r.Replicas, func(other Replica) bool { return other.Address == next.Address }) {
		next.Address += "#" + strconv.Itoa(len(r.Replicas))
	}
	r.Replicas = append(r.Replicas, next)
}

func readReplica(line string) Replica {
	fields := make(map[string]string)
	for field := range strings.SplitSeq(line, ",") {
		name, content, _ := strings.Cut(field, "=")
		fields[name] = content
	}
	// Kvrocks gives no state, and its lag is a number of writes.
	state, stated := fields["state"]
	r := Replica{Address: net.JoinHostPort(fields["ip"], fields["port"]), Online: !stated || state == "online", Lag: -1}
	r.Offset, _ = strconv.ParseInt(fields["offset"], 10, 64)
	if lag, err := strconv.Atoi(fields["lag"]); err == nil && stated {
		r.Lag = lag
	}
	return r
}

// Presume returns the presumed replica list of a master that refuses INFO: the peers that are not
// down.
func Presume(peers []Peer) (r Replication) {
	r.Presumed = true
	for _, p := range peers {
		if !p.Down {
			r.addReplica(Replica{Address: p.Announced, Online: true, Lag: -1})
		}
	}
	return r
}

// IsTool reports whether the address in a list of replicas belongs to a tool that only copies the
// data, as redis-cli --rdb does. A tool announces no port, so nobody can promote a tool. Services
// that hide their real replicas give no host either.
func IsTool(address string) bool {
	host, port, _ := net.SplitHostPort(address)
	return port == "0" && host != "" && !net.ParseIP(host).IsUnspecified()
}

// WithoutTools returns how many replicas have a write, given the count of a WAIT, which includes
// the tools. The list must have been read after that WAIT: the servers with the highest offsets
// then have the write. If the offsets do not show which servers have the write, each tool is
// presumed to be in the count.
func (r Replication) WithoutTools(acks int) int {
	if len(r.ToolOffsets) == 0 || acks == 0 {
		return acks
	}
	offsets := slices.Clone(r.ToolOffsets)
	for _, replica := range r.Replicas {
		offsets = append(offsets, replica.Offset)
	}
	slices.Sort(offsets)
	last := len(offsets) - acks
	if last < 0 || offsets[last] == 0 {
		return max(min(acks, len(offsets))-len(r.ToolOffsets), 0)
	}
	copies := 0
	for _, replica := range r.Replicas {
		if replica.Offset >= offsets[last] {
			copies++
		}
	}
	return copies
}
