// Package topics splits the names of the interop tests, for the compatibility table.
package topics

import (
	"slices"
	"strings"
)

const root = "TestInterop"

// Single is the topology of topics that name none: they ran on one redis-server.
const Single = "single"

// topologies have a level of their own above the directions.
var topologies = []string{"cluster", "sentinel", "master-slave", "replicated"}

// Name is the name of an interop test, TestInterop…/[<topology>/]<direction>/<topic>[/…]. Parts
// that it does not have are empty.
type Name struct {
	Test                       string // up to the topic, without its subtests
	Topology, Direction, Topic string
}

// Read splits the name of a test. It returns false if that is no interop test.
func Read(test string) (Name, bool) {
	parts := strings.Split(test, "/")
	if !strings.HasPrefix(parts[0], root) {
		return Name{}, false
	}
	n := Name{Test: test}
	above := 1 // parts before the direction
	if len(parts) > 1 {
		n.Topology = Single
		if slices.Contains(topologies, parts[1]) {
			n.Topology, above = parts[1], 2
		}
	}
	if len(parts) > above {
		n.Direction = parts[above]
	}
	if len(parts) > above+1 {
		n.Test, n.Topic = strings.Join(parts[:above+2], "/"), strings.ReplaceAll(parts[above+1], "_", " ")
	}
	return n, true
}
