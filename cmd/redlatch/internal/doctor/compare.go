package doctor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// The bounds of a comparison.
const (
	mostCandidates = 64      // keys that are polled
	mostMessages   = 100_000 // after this many messages, the comparison unsubscribes
	examplesShown  = 5
)

// comparison holds the state of one call of [Compare]. Each master has a keyScanner, which adds its
// observations here.
//
// The only proof that Java uses a key is a Java owner stored in that key. A release message is no
// proof, because it names neither its database nor its sender. SCAN is too slow to see short holds.
// So messages and SCAN only supply candidate keys. The scanners read each candidate in all
// databases, many times a second. MONITOR would see more, but slows the server down.
type comparison struct {
	*locks.Servers
	wanted Wanted

	mu         sync.Mutex // guards the rest
	candidates []string
	matches    map[string]match // by candidate
	heard      map[string]bool  // candidates that were released
	counted    map[string]bool  // candidates with a message of a semaphore or a latch
	similar    []string         // other locks that were released
	heldByJava []Sighting       // other locks that Java held
	messages   int
	seen       []Sighting
	gaps       []Finding // warnings about what could not be checked
	scanning   int       // masters whose first full SCAN is not complete
}

// Compare checks whether Java services lock the same key as a Go service would. It watches the
// servers for at most length, and writes nothing. It returns early once it has a verdict and has
// scanned all keys. notes are additional findings.
//
// If a master fails and the result is [NotSeen], Compare returns an error. With any other result,
// the failure becomes a warning in notes.
func Compare(ctx context.Context, s *locks.Servers, wanted Wanted, length time.Duration) (notes []Finding, v Verdict, err error) {
	c := &comparison{Servers: s, wanted: wanted, matches: make(map[string]match), heard: make(map[string]bool), scanning: s.Masters()}
	c.counted = make(map[string]bool)
	for _, key := range append([]string{wanted.key}, wanted.likely...) {
		c.addLocked(key, match{})
	}
	_, err = s.EachMaster(func(n *topology.Node) error {
		if err := s.RequireMaster(ctx, n); err != nil {
			return err
		}
		stop := c.listen(ctx, n)
		defer stop()
		return (&keyScanner{comparison: c, node: n}).run(ctx, length)
	})
	if s.Masters() == 0 {
		err = conn.ErrNoMaster
	}
	notes, v = c.verdict(length)
	if err != nil && v.Result != NotSeen {
		return append(notes, Finding{Level: Warning, Text: "Not all servers could be checked: " + err.Error()}), v, nil
	}
	return notes, v, err
}

// addLocked adds key to the candidates, unless the list already has mostCandidates keys. A weak
// match is added only while the list is less than half full, which leaves room for better matches.
func (c *comparison) addLocked(key string, m match) {
	switch _, known := c.matches[key]; {
	case known:
	case len(c.candidates) >= mostCandidates || m.weak && len(c.candidates) >= mostCandidates/2:
		c.gapLocked("", "Too many keys match this name, so some were skipped. Choose a lock with a longer name.")
	default:
		c.candidates, c.matches[key] = append(c.candidates, key), m
	}
}

// consider adds a key as a candidate if it matches the wanted name. For a lock's extra key, such as
// a fair lock's queue, consider uses the name of the lock instead.
func (c *comparison) consider(key string) {
	if lock, is := locks.PartOf(key); is {
		key = lock
	}
	if m, is := c.wanted.match(key); is {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.addLocked(key, m)
	}
}

// listen subscribes on master n to the release messages of locks whose names resemble the wanted
// name. Call stop to unsubscribe. listen gets no sharded messages, because sharded pub/sub does not
// support patterns.
func (c *comparison) listen(ctx context.Context, n *topology.Node) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	similar := locks.AllChannels + locks.Literal(c.wanted.family) + "*"
	var listening sync.WaitGroup
	listening.Go(func() {
		var err error
		for _, pattern := range []string{similar, locks.AllChannels} { // the documented ACL allows only AllChannels
			err = c.Listen(ctx, n, pattern, func(m rueidis.PubSubMessage) {
				if enough := c.hear(m.Channel); enough {
					cancel()
				}
			})
			if reply.FromError(err).Kind != reply.Forbidden {
				break
			}
		}
		if ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			c.gap(n.Address(), "Cannot listen for releases, so a briefly held lock with a prefix may be missed: "+err.Error())
		}
	})
	return func() { cancel(); listening.Wait() }
}

// wasCounted reports whether a message arrived on the key's semaphore or latch channel.
func (c *comparison) wasCounted(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counted[key]
}

// hear records a release message. It returns true once mostMessages have arrived.
func (c *comparison) hear(channel string) (enough bool) {
	key, counters := locks.LockOfChannel(channel), locks.CountersOf([]string{channel})
	if len(counters) > 0 {
		key = counters[len(counters)-1] // the name without braces comes last
	}
	c.consider(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, is := c.matches[key]; is {
		c.heard[key], c.counted[key] = true, c.counted[key] || len(counters) > 0
	} else if !slices.Contains(c.similar, key) {
		c.similar = closest(c.wanted, append(c.similar, key), func(name string) string { return name })
	}
	c.messages++
	if c.messages == mostMessages {
		c.gapLocked("", "There are too many releases. Only the first ones were examined, to limit the load on the server.")
	}
	return c.messages >= mostMessages
}

func (c *comparison) gap(server, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gapLocked(server, text)
}

func (c *comparison) gapLocked(server, text string) {
	if f := (Finding{Level: Warning, Server: server, Text: text}); !slices.Contains(c.gaps, f) {
		c.gaps = append(c.gaps, f)
	}
}

// see records the sighting s, unless an earlier sighting has the same key, database and kind of
// user.
func (c *comparison) see(s Sighting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.flags, s.weak = c.matches[s.Key].flags, s.weak || c.matches[s.Key].weak
	if !slices.ContainsFunc(c.seen, func(old Sighting) bool { return old.place == s.place && old.By == s.By }) {
		c.seen = append(c.seen, s)
	}
}

// progress returns the candidate keys, and the number of candidates for which a release message
// arrived. known is true once all keys were scanned and a sighting decides the verdict.
func (c *comparison) progress() (candidates []string, released int, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	decides := func(s Sighting) bool { return (c.proves(s) || c.refutes(s)) && !s.weak }
	return slices.Clone(c.candidates), len(c.heard), c.scanning == 0 && slices.ContainsFunc(c.seen, decides)
}

// scanned records that the first full SCAN of one master is complete.
func (c *comparison) scanned() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scanning--
}
