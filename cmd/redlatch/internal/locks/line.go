package locks

import (
	"context"
	"strings"
	"sync"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// Place is an entry in the line of those who wait for a lock or a semaphore. A Go process has one,
// however many of its calls wait. All other waiters have one together.
type Place struct {
	ClientID string  `json:"clientId,omitempty"` // empty for the others
	Client   *Client `json:"client,omitempty"`
	Kind     string  `json:"kind,omitempty"`    // of the lock or semaphore that it asks for
	Permits  int64   `json:"permits,omitempty"` // how many it wants
	Others   int     `json:"others,omitempty"`  // Java's processes and older releases, if they could be counted
	Waited   Millis  `json:"waitedMs"`
}

// linesRead is of how many locks a search reads the line. Each is a request of its own.
const linesRead = 100

func lineOf(name string) string { return lua.LineKey(name, "") }

// readLine reads who waits in the line of a lock. A user who may not run scripts sees none.
func (s *Servers) readLine(ctx context.Context, l *Lock) error {
	entries, err := topology.Run(ctx, s.Topology, lua.LineRead(lineOf(l.Name)))
	if reply.Of(err).CommandRefused() {
		return nil
	}
	for _, e := range entries[:min(len(entries), queueShown)] {
		place := Place{ClientID: e.Client, Kind: e.Kind, Others: e.Others, Waited: Millis(e.Waited)}
		if e.Want < lua.WantToRead {
			place.Permits = int64(e.Want)
		}
		l.Line = append(l.Line, place)
	}
	return err
}

// readLines adds the lines to the first locks for which somebody waits. They are an extra.
func (s *Servers) readLines(ctx context.Context, locks []Lock) {
	var all sync.WaitGroup
	for i, read := 0, 0; i < len(locks) && read < linesRead; i++ {
		if locks[i].Waiting > 0 { // whoever is in the line also listens
			read++
			all.Go(func() { _ = s.readLine(ctx, &locks[i]) })
		}
	}
	all.Wait()
}

// ofLine says whether a message only keeps a line in order: it calls a waiter by name, or counts
// who listens. Nothing has happened to the lock then.
func ofLine(m rueidis.PubSubMessage) bool {
	switch prefix, _, _ := strings.Cut(m.Channel, ":"); prefix {
	case config.UnlockLatchPrefix:
		return true
	case counter.SemaphorePrefix:
		return m.Message == "0"
	default:
		return m.Message == "2"
	}
}
