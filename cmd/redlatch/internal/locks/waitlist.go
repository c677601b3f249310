package locks

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// Place is an entry in the wait list of a lock or a semaphore. Each Go client has one entry, even
// if several of its calls wait. The clients that use no wait list, such as Java's, share one entry.
type Place struct {
	ClientID string  `json:"clientId,omitempty"` // empty for the shared entry
	Client   *Client `json:"client,omitempty"`
	Kind     string  `json:"kind,omitempty"`    // the kind of lock or semaphore that the client waits for
	Permits  int64   `json:"permits,omitempty"` // how many permits the client wants
	Others   int     `json:"others,omitempty"`  // how many clients share the entry, if known
	Waited   Millis  `json:"waitedMs"`
}

// waitListsRead limits how many wait lists a search reads, because each takes a request.
const waitListsRead = 100

func waitListOf(name string) string { return luacall.WaitListKey(name, "") }

// readWaitList reads a lock's wait list. The list stays empty if the user may not run scripts.
func (s *Servers) readWaitList(ctx context.Context, l *Lock) error {
	entries, err := topology.Run(ctx, s.Topology, luacall.WaitListRead(waitListOf(l.Name)))
	if reply.FromError(err).CommandRefused() {
		l.WaitListUnread = true
		return nil
	}
	l.Listed, l.WaitListUnread = len(entries), err != nil
	for _, e := range entries[:min(len(entries), maxWaitersRead)] {
		place := Place{ClientID: e.Client, Kind: e.Kind, Others: e.Others, Waited: Millis(e.Waited)}
		if e.Want < luacall.WantToRead {
			place.Permits = int64(e.Want)
		}
		l.WaitList = append(l.WaitList, place)
	}
	return err
}

// readWaitLists reads the wait lists of the waitListsRead locks with the most waiters. An error
// only sets a lock's WaitListUnread.
func (s *Servers) readWaitLists(ctx context.Context, locks []Lock) {
	var waited []*Lock
	for i := range locks {
		if locks[i].Waiting > 0 { // every client in the wait list is also a subscriber
			locks[i].WaitListUnread = true
			waited = append(waited, &locks[i])
		}
	}
	slices.SortStableFunc(waited, func(a, b *Lock) int { return b.Waiting - a.Waiting })
	var all sync.WaitGroup
	for _, l := range waited[:min(len(waited), waitListsRead)] {
		all.Go(func() { _ = s.readWaitList(ctx, l) })
	}
	all.Wait()
}

// ofWaitList reports whether m is an internal message of the wait list. Clients send such messages
// to wake one waiter or to count subscribers. These messages do not mean that the lock has changed.
func ofWaitList(m rueidis.PubSubMessage) bool {
	switch prefix, _, _ := strings.Cut(m.Channel, ":"); prefix {
	case config.UnlockLatchPrefix:
		return true
	case counter.SemaphorePrefix:
		return m.Message == "0"
	default:
		return m.Message == "2"
	}
}
