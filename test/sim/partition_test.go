package sim_test

// The files partition_*.go search for partitions in which a lock gets two owners, or in which locks
// stop. In the other schedules a failover is a fault that the seed orders. Here the seed only cuts
// the network and stops servers. Sentinels and cluster nodes ping, suspect, vote and promote by
// themselves, each with what it can hear.

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redlatch/redlatch/config"
)

func TestPartitionsBreakNoRule(t *testing.T) {
	const usual = frontEvery
	tally, judged := make(excuseTally), 0
	tolerates := toleranceOfRun(t)
	runSchedules(t, usual, func(seed uint64) outcome {
		s, o := playRandomPartition(seed, tolerates)
		tally.add(s.excused)
		judged++
		if line := s.countedLine(seed); line != "" {
			t.Log(line)
		}
		return o
	})
	t.Logf(judgedLine, judged)
	tally.log(t)
}

func randomPartition(seed uint64) outcome {
	_, o := playRandomPartition(seed, noObjection)
	return o
}

func playRandomPartition(seed uint64, tolerates tolerance) (played *site, o outcome) {
	draw := drawShape
	if seed%frontEvery == 0 {
		draw = drawShapeWithFront
	}
	o = partition(seed, withNesting(seed, draw), func(s *site) time.Duration {
		played = s
		s.tolerates = tolerates
		return s.drawFaults()
	})
	return played, o
}

// shape is how servers and clients are set up.
type shape struct {
	mode        config.Mode
	replicas    int           // that can be promoted
	voters      int           // sentinels, or shards
	quorum      int           // of the sentinels
	downAfter   time.Duration // or the cluster's node timeout
	dropAfter   time.Duration // repl-timeout
	oddity      oddity
	front       front         // empty: clients reach each server
	frontLag    time.Duration // from a promotion until the address moves
	unmonitored bool          // clients behind one address have NoDNSMonitoring, as all others do

	clients  int  // all but the first open at a random time
	oneSeed  bool // the configuration has the first voter only
	quiet    bool // clients seldom take a lock, so they see less of what happens
	spread   bool // clients also lock on the other shards, where nothing is judged
	nesters  int  // of each client: the callers in loops of nested calls
	synced   config.SyncedSlaves
	watchdog time.Duration
	safe     bool // see partition_safe_test.go

	lasts time.Duration // how long a known partition runs after its fault; 0: long enough for most
}

// oddity is what a set-up has beside plain replicas.
type oddity string

const (
	backup         oddity = "a backup follows the master"
	farReplica     oddity = "a far replica has priority 0"
	chained        oddity = "a replica follows a replica"
	unannounced    oddity = "a replica is not announced"
	noState        oddity = "replicas are listed without a state"
	constantOffset oddity = "replicas are hidden, and listed with offset 0"
)

func (s shape) String() string {
	return fmt.Sprintf("%v, %d replicas, %d voters, quorum %d, down after %v, repl-timeout %v, %s; %d clients, one seed: %v, quiet: %v, %d nesters, %v, watchdog %v",
		s.mode, s.replicas, s.voters, s.quorum, s.downAfter, s.dropAfter, cmp.Or(s.oddity, "nothing odd"),
		s.clients, s.oneSeed, s.quiet, s.nesters, s.synced, s.watchdog)
}

func oneOf[T any](w *world, choices ...T) T { return choices[w.rnd.IntN(len(choices))] }

func drawShape(w *world) shape {
	s := shape{
		replicas: oneOf(w, 1, 1, 2, 2, 3), clients: oneOf(w, 1, 1, 2), quiet: w.rnd.IntN(4) == 0,
		downAfter: time.Duration(oneOf(w, 2, 2, 5, 5, 15, 30)) * time.Second,
		dropAfter: time.Duration(oneOf(w, 5, 60, 60)) * time.Second,
		watchdog:  time.Duration(oneOf(w, 1, 2, 3, 6, 10, 30)) * time.Second,
	}
	switch n := w.rnd.IntN(10); {
	case n < 5:
		s.mode, s.voters = config.ModeSentinel, oneOf(w, 1, 2, 3, 3, 3, 3, 4, 5, 6, 7)
		s.quorum, s.oneSeed = oneOf(w, s.voters/2+1, min(2, s.voters)), w.rnd.IntN(4) == 0
		s.oddity = oneOf(w, "", "", "", "", farReplica, unannounced, noState)
	case n < 8:
		s.mode, s.voters, s.oneSeed = config.ModeCluster, oneOf(w, 1, 2, 3, 3, wide), w.rnd.IntN(4) == 0
		s.spread = s.voters == wide
		s.oddity = oneOf(w, "", "", backup)
	default:
		s.mode = oneOf(w, config.ModeReplicated, config.ModeReplicated, config.ModeMasterSlave)
		s.oddity = oneOf(w, "", "", "", backup, chained, noState, constantOffset)
	}
	switch n := w.rnd.IntN(12); {
	case n == 0:
		s.synced = config.SyncedSlavesOff
	case n < 4:
		s.synced = config.SyncedSlavesAtLeast(1 + w.rnd.IntN(s.replicas))
	}
	return s
}

// site is one schedule with partitions. All judged locks are in the first shard.
type site struct {
	*world
	shape
	nodes    []*node // all servers
	members  []*node // of the first shard, its first master first
	watchers []*node // the sentinels
	masters  []*node // the first master of each shard
	services []*service
	routes   map[string]*host // by the addresses that clients dial
	checked  []*node          // the masters that a spreading front has found last

	master   *node // of the first shard, by the newest epoch
	epoch    int   // the newest one
	ticks    int
	agenda   map[int][]func() // by the tick
	barriers []*barrier
	changed  time.Time // when a fault began or ended, or a server changed its role, last
	story    []line    // the trace without the messages

	onCommand func(n *node, command string) // sees each command at a data server; may be nil
	excuses   []excuse                      // in the order in which the judge tries them

	tolerates      tolerance // see partition_verdict_test.go
	drawnFaults    int       // that have begun
	firstObjection string    // of those that have not failed the schedule, and are no overlap
	firstOverlap   string    // of those that have no excuse, and have not failed the schedule

	mu      sync.Mutex // guards the rest, and what services share with the driver
	holds   []*trusted
	counts  map[string]int
	excused excuseCounts
	forgery string                    // the lock or the client in whose name a test of the judge has broken a rule
	offered []*node                   // by the front, unless that is a name
	turn    int                       // of the front's connections
	routed  map[netip.AddrPort]func() // the hosts of names, with what forgets each

	rivals      int    // the new clients that compete for a trusted lock now
	rivalsGrant string // describes a second owner, until the judge has seen it
}

// tick is how often servers look at their timers, as in Redis. Faults begin and end at a tick.
const tick = 100 * time.Millisecond

// partition runs one schedule. plan orders its faults, and says how long it runs.
func partition(seed uint64, draw func(*world) shape, plan func(*site) time.Duration) outcome {
	s := &site{world: newWorld(seed), routes: make(map[string]*host), agenda: make(map[int][]func()), counts: make(map[string]int)}
	s.excuses, s.excused = excuses, excuseCounts{make(map[string]int), make(map[string]int)}
	restore := followSeed(seed)
	defer restore()
	endNames := s.serveNames()
	defer endNames()
	s.shape, s.peaceful, s.refuses = draw(s.world), true, s.admit
	s.tell("%v", s.shape)
	s.buildServers()
	s.step()
	s.idle(infoEvery + 2*time.Second) // until all servers know each other
	for i := range s.clients {
		s.addService(time.Duration(i) * s.ticksUpTo(20*time.Second))
	}
	s.changed = time.Time{}
	s.run(plan(s), func() bool { return len(s.faults) > 0 }, s.noteTrust)
	s.awaitAgreement()

	o := outcome{uint64(s.hash), slices.Clone(s.faults), slices.Clone(s.story), s.counts, time.Since(s.began)}
	if os.Getenv("REDLATCH_MESSAGES") != "" {
		o.lines = slices.Clone(s.lines)
	}
	s.closeServices()
	return o
}

// step is one tick.
func (s *site) step() {
	s.ticks++
	for _, do := range s.agenda[s.ticks] {
		do()
	}
	for _, n := range s.nodes {
		s.replicate(n)
		switch {
		case !n.runs():
		case n.watch != nil:
			s.stepSentinel(n)
		case n.bus != nil && !n.loads():
			s.stepClusterNode(n)
		}
	}
	if s.front == spreading {
		s.checkRoles()
	}
	s.judge()
	s.after(tick, s.step)
}

// later plans something for the beginning of a tick.
func (s *site) later(d time.Duration, do func()) {
	at := s.ticks + max(1, int(d/tick))
	s.agenda[at] = append(s.agenda[at], do)
}

// due says whether a server's timer with this period ends in this tick.
func (s *site) due(n *node, period time.Duration) bool {
	return (s.ticks+n.phase)%int(period/tick) == 0
}

// ticksUpTo is a random time of whole ticks, and at least one.
func (s *site) ticksUpTo(most time.Duration) time.Duration {
	return time.Duration(1+s.rnd.IntN(int(most/tick))) * tick
}

func (s *site) tell(format string, args ...any) {
	s.log(format, args...)
	s.story = append(s.story, s.lines[len(s.lines)-1])
}

// change tells of something to which clients need time to adapt.
func (s *site) change(format string, args ...any) {
	s.changed = time.Now()
	s.tell(format, args...)
}

// count is how many of the items are so.
func count[T any](items []T, is func(T) bool) (n int) {
	for _, item := range items {
		if is(item) {
			n++
		}
	}
	return n
}

// since is the time from which something has been true without a break; zero while it is false.
type since struct{ time.Time }

func (s *since) note(is bool) {
	switch {
	case !is:
		s.Time = time.Time{}
	case s.IsZero():
		s.Time = time.Now()
	}
}

// by says whether it was true already at a time.
func (s *since) by(t time.Time) bool { return !s.IsZero() && !s.After(t) }

func (s *since) lasts(d time.Duration) bool { return s.by(time.Now().Add(-d)) }
