package topology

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

// clusterNode is one line of CLUSTER NODES, as far as it matters.
type clusterNode struct {
	id       string
	address  string // "" when nobody knows it any more
	redirect string // how MOVED and ASK call it: by its IP address; "" when it does not know that
	name     string // the same with its host name, which they can use, too; "" when it has none
	unnamed  bool   // it did not say its host
	self     bool   // it is the server that was asked
	master   bool
	follows  string // the id of its master, if it is a replica
	failed   bool   // a majority of the masters has given it up
	epoch    uint64
	slots    slotSet
}

// maxNodes is ten times what Redis recommends as the most. Each takes 2 KB here.
const maxNodes = 10_000

// readClusterNodes reads the reply to CLUSTER NODES that the server at asked gave. A line is
//
//	id host:port@bus,hostname flags master ping pong epoch link slots…
//
// A server that does not know its own address leaves the host out: it is the one that was asked.
// Servers that are about to join (handshake) have no lasting id yet, and are left out.
func readClusterNodes(reply, asked string) ([]clusterNode, error) {
	var nodes []clusterNode
	reply = strings.TrimPrefix(reply, "txt:") // RESP3 says in front of a text what kind it is
	for line := range strings.Lines(reply) {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if len(fields) < 8 {
			return nil, fmt.Errorf("CLUSTER NODES: the line %q has %d fields instead of 8 or more", clip.Text(line), len(fields))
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
			n = clusterNode{}
		}
		n.id, n.self, n.master = fields[0], slices.Contains(flags, "myself"), slices.Contains(flags, "master")
		if n.failed = slices.Contains(flags, "fail"); !n.master {
			n.follows = fields[3]
		}
		if n.epoch, err = strconv.ParseUint(fields[6], 10, 64); err != nil {
			return nil, fmt.Errorf("CLUSTER NODES: the epoch %q is no number", clip.Text(fields[6]))
		}
		if n.slots, err = readSlots(fields[8:]); err != nil {
			return nil, err
		}
		if nodes = append(nodes, n); len(nodes) > maxNodes {
			return nil, fmt.Errorf("CLUSTER NODES: there are more than %d nodes", maxNodes)
		}
	}
	if len(nodes) == 0 {
		return nil, errors.New("CLUSTER NODES: the reply names no server")
	}
	return nodes, nil
}

// nodeAt reads "host:port@bus,hostname".
func nodeAt(field, asked string) (clusterNode, error) {
	field, names, _ := strings.Cut(field, ",")
	field, _, _ = strings.Cut(field, "@")
	colon := strings.LastIndexByte(field, ':')
	if colon < 0 {
		return clusterNode{}, fmt.Errorf("CLUSTER NODES: the address %q has no port", clip.Text(field))
	}
	host, port := strings.Trim(field[:colon], "[]"), field[colon+1:]
	n := clusterNode{unnamed: host == ""}
	if n.unnamed {
		host, _, _ = net.SplitHostPort(asked)
	} else {
		n.redirect = net.JoinHostPort(host, port)
	}
	if name, _, _ := strings.Cut(names, ","); name != "" {
		n.name = net.JoinHostPort(name, port)
	}
	n.address = net.JoinHostPort(host, port)
	return n, nil
}

// readSlots reads the slots of a master: "0-5460", "7000". What it is migrating or importing is in
// brackets, and changes nothing yet.
func readSlots(fields []string) (slotSet, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	slots := make(slotSet, slotWords)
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
			return nil, fmt.Errorf("CLUSTER NODES: %q is no range of slots", clip.Text(field))
		}
		slots.fill(a, b)
	}
	return slots, nil
}
