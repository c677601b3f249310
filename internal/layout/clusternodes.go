package layout

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clip"
)

// ClusterNode is one line of CLUSTER NODES, as far as it matters.
type ClusterNode struct {
	ID       string
	Address  string // "" when nobody knows it any more
	Redirect string // how MOVED and ASK call it: by its IP address; "" when it does not know that
	Name     string // the same with its host name, which they can use, too; "" when it has none
	Unnamed  bool   // it did not say its host
	Self     bool   // it is the server that was asked
	Master   bool
	Follows  string // the id of its master, if it is a replica
	Failed   bool   // the server that was asked has not reached it for the node timeout
	Overdue  bool   // its answer to a ping is more than a second late
	Epoch    uint64
	Slots    SlotSet
}

// maxNodes is ten times what Redis recommends as the most. Each takes 2 KB here.
const maxNodes = 10_000

// ReadClusterNodes reads the reply to CLUSTER NODES that the server at asked gave. A line is
//
//	id host:port@bus,hostname flags master ping pong epoch link slots…
//
// A server that does not know its own address leaves the host out: it is the one that was asked.
// Servers that are about to join (handshake) have no lasting id yet, and are left out.
func ReadClusterNodes(reply, asked string) ([]ClusterNode, error) {
	var nodes []ClusterNode
	reply = strings.TrimPrefix(reply, "txt:") // RESP3 says in front of a text what kind it is
	now := latestTime(reply)
	for line := range strings.Lines(reply) {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if len(fields) < 8 {
			return nil, fmt.Errorf("CLUSTER NODES: the line %q has %d fields; expected at least 8", clip.Text(line), len(fields))
		}
		flags := strings.Split(fields[2], ",")
		if slices.Contains(flags, "handshake") {
			continue
		}
		n, err := nodeAt(fields[1], asked)
		if err != nil {
			return nil, err
		}
		if slices.Contains(flags, "noaddr") {
			n = ClusterNode{}
		}
		n.ID, n.Self, n.Master = fields[0], slices.Contains(flags, "myself"), slices.Contains(flags, "master")
		n.Failed = strings.Contains(","+fields[2], ",fail")
		if !n.Master {
			n.Follows = fields[3]
		}
		ping, _ := strconv.ParseInt(fields[4], 10, 64)
		n.Overdue = ping > 0 && now-ping > 1000
		n.Epoch, err = strconv.ParseUint(fields[6], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("CLUSTER NODES: the epoch %q is not a number", clip.Text(fields[6]))
		}
		n.Slots, err = readSlots(fields[8:])
		if err != nil {
			return nil, err
		}
		if nodes = append(nodes, n); len(nodes) > maxNodes {
			return nil, fmt.Errorf("CLUSTER NODES: there are more than %d nodes", maxNodes)
		}
	}
	if len(nodes) == 0 {
		return nil, errors.New("CLUSTER NODES: the reply does not list any servers")
	}
	return nodes, nil
}

// latestTime is the time of the last pong in a reply, in milliseconds by the server's clock.
func latestTime(reply string) (latest int64) {
	for line := range strings.Lines(reply) {
		if fields := strings.Fields(line); len(fields) > 5 {
			pong, _ := strconv.ParseInt(fields[5], 10, 64)
			latest = max(latest, pong)
		}
	}
	return latest
}

// nodeAt reads "host:port@bus,hostname".
func nodeAt(field, asked string) (ClusterNode, error) {
	field, names, _ := strings.Cut(field, ",")
	field, _, _ = strings.Cut(field, "@")
	colon := strings.LastIndexByte(field, ':')
	if colon < 0 {
		return ClusterNode{}, fmt.Errorf("CLUSTER NODES: the address %q has no port", clip.Text(field))
	}
	host, port := strings.Trim(field[:colon], "[]"), field[colon+1:]
	n := ClusterNode{Unnamed: host == ""}
	if n.Unnamed {
		host, _, _ = net.SplitHostPort(asked)
	} else {
		n.Redirect = net.JoinHostPort(host, port)
	}
	if name, _, _ := strings.Cut(names, ","); name != "" {
		n.Name = net.JoinHostPort(name, port)
	}
	n.Address = net.JoinHostPort(host, port)
	return n, nil
}

// readSlots reads the slots of a master: "0-5460", "7000". What it is migrating or importing is in
// brackets, and changes nothing yet.
func readSlots(fields []string) (SlotSet, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	slots := make(SlotSet, slotWords)
	for _, field := range fields {
		if strings.HasPrefix(field, "[") {
			continue
		}
		first, last, isRange := strings.Cut(field, "-")
		if !isRange {
			last = first
		}
		a, errA := strconv.Atoi(first)
		b, errB := strconv.Atoi(last)
		if errA != nil || errB != nil || a < 0 || a > b || b >= config.Slots {
			return nil, fmt.Errorf("CLUSTER NODES: %q is not a slot range", clip.Text(field))
		}
		slots.fill(a, b)
	}
	return slots, nil
}
