package topology

import (
	"context"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

var memoryQuery = []string{"INFO", "memory"}

// readMemory returns the section of INFO that has the eviction policy, or "" if the server hides
// that section.
func (t *Topology) readMemory(ctx context.Context, n *Node) (layout.Info, error) {
	if t.closedAtINFO.Load() >= infoTries {
		return "", nil
	}
	results, err := t.Query(ctx, n, memoryQuery)
	if err != nil {
		return "", err
	}
	text, err := infoText(results[0])
	switch info := layout.Info(text); {
	case conn.IsBrokenConn(err):
		n.memory.noteFailure()
	case err != nil:
	case info.TellsEvictionPolicy():
		n.memory.noteSuccess()
	default:
		n.memory.giveUp()
	}
	return layout.Info(text), err
}

// RereadMemory reads a master's INFO memory again, as Check does for Report.Memory. It sends
// nothing to a master that has no connection now, or that has hidden its eviction policy before.
// The result is then empty, as after an error.
func (t *Topology) RereadMemory(ctx context.Context, n *Node) layout.Info {
	if n.Server.SharedConnIfUsable() == nil || n.memory.givenUp() {
		return ""
	}
	info, _ := t.readMemory(ctx, n) // the next call asks again
	return info
}
