package layout

import (
	"net"
	"slices"
)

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
