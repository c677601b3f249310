package overload_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	// recoversWithin is the time from the end of a trouble to the comparison.
	recoversWithin = 5 * sec
	// failoverPause follows the restart of a master with a replica, and is part of that trouble.
	failoverPause = 7 * sec
	// idleServer is a limit that makes INFO report the scripts' time on the virtual clock.
	idleServer = 1_000_000
)

// episode is a service that lives through one trouble, after which its route may have changed.
type episode struct {
	seed        uint64
	kind        string // "rw" has two readers for each writer
	clients     int
	replica     bool
	rate        float64 // calls a second
	names       int     // 0: each call has a lock of its own
	limit, work time.Duration
	waits       bool    // limit is that of WithWait, and no deadline
	usage       float64 // the share of the server's capacity that the calls need; 0: next to none
	neighbour   bool    // another program's scripts take half of the server's time
	shedding    config.LoadShedding

	trouble      string
	lasts, delay time.Duration

	before time.Duration   // the round trip
	after  []time.Duration // the round trips in turn, for 200 ms each
}

func (e episode) String() string {
	return fmt.Sprintf("seed %d: %s, %d clients, replica %v, %.0f calls a second for %d names, limit %v, WithWait %v, work %v, "+
		"usage %v, neighbour %v; %s for %v with a delay of %v; route %v, then %v", e.seed, e.kind, e.clients, e.replica,
		e.rate, e.names, e.limit, e.waits, e.work, e.usage, e.neighbour, e.trouble, e.lasts, e.delay, e.before, e.after)
}

func drawEpisode(seed uint64) episode {
	random := rand.New(rand.NewPCG(seed, 16))
	e := episode{
		seed: seed, kind: oneOf(random, "plain", "plain", "fair", "rw", "multi", "grouped", "permit"),
		clients: oneOf(random, 1, 1, 2), replica: random.IntN(3) == 0, rate: oneOf(random, 30.0, 60, 100),
		limit: oneOf(random, 100*ms, 200*ms, 300*ms, 500*ms, sec, 2*sec, 5*sec), waits: random.IntN(3) == 0,
		lasts: oneOf(random, 300*ms, sec, sec, 2*sec, 3*sec, 5*sec, 10*sec),
	}
	contended := random.IntN(5) < 2
	// The route takes up to this share of a call's time, of which the window counts 1.5 s at most.
	percent := 40
	if contended {
		percent = 10
	} else if seed%3 == 0 {
		percent = 70
	}
	e.drawRoute(random, min(e.limit, 1500*ms)*time.Duration(percent)/100/time.Duration(e.trips()))
	e.work = min(oneOf(random, 2*ms, 10*ms, e.limit/10), e.limit/10)
	troubles := []string{"spike", "spike", "spike", "freeze", "burst", "limit", "hidden limit", "lost replies", "restart"}
	if contended { // each lock is held for 30 % or 50 % of the time
		hold := e.work + time.Duration(2*e.trips())*max(e.before, slices.Max(e.after))
		perLock := oneOf(random, 0.3, 0.5) / hold.Seconds()
		e.names = min(int(e.rate/perLock)+1, 4)
		e.rate = max(min(e.rate, perLock*float64(e.names)), 2)
		troubles = append(troubles, "long hold", "long hold", "burst")
	} else if random.IntN(3) == 0 {
		e.usage = oneOf(random, 0.3, 0.6)
	}
	if e.replica {
		troubles = append(troubles, "slow replica", "slow replica")
	}
	e.trouble = oneOf(random, troubles...)
	e.delay = between(random, min(e.limit, sec)/2, min(3*e.limit, 3*sec))
	e.neighbour = !contended && e.usage == 0 && random.IntN(5) == 0
	return e
}

func (e *episode) drawRoute(random *rand.Rand, slowest time.Duration) {
	from := func(least time.Duration) time.Duration { return between(random, least, max(slowest, least+1)) }
	e.before = max(min(oneOf(random, ms, ms, 5*ms, 30*ms), slowest.Round(ms)), ms)
	switch oneOf(random, "same", "faster", "slower", "slower", "uneven", "uneven") {
	case "same":
		e.after = []time.Duration{e.before}
	case "faster":
		e.before, e.after = from(2*ms), []time.Duration{ms}
	case "slower":
		e.after = []time.Duration{from(e.before)}
	case "uneven":
		e.after = []time.Duration{from(ms), from(ms), from(ms), from(ms)}
	}
}

// trips returns how many round trips an acquisition takes.
func (e episode) trips() int {
	trips := 1
	if e.replica {
		trips *= 2
	}
	if e.kind == "multi" {
		trips *= 2
	}
	return trips
}

// capacity returns how many scripts a second the server can run.
func (e episode) capacity() int {
	if e.usage == 0 {
		return idleServer
	}
	perCall := cmp.Or(map[string]float64{"multi": 4, "permit": 3}[e.kind], 2)
	return int(perCall * e.rate / e.usage)
}

// load returns the calls of one part of the episode. Only contended locks have the same names in
// each part.
func (e episode) load(part uint64, rate float64, length time.Duration) load {
	l := load{seed: 3*e.seed + part, phases: []phase{{rate, length}}, lock: kinds()[e.kind], work: e.work, deadline: e.limit}
	if e.waits {
		l.deadline, l.options = 0, []redlatch.AcquireOption{redlatch.WithWait(e.limit)}
	}
	random := rand.New(rand.NewPCG(l.seed, 2))
	l.name = func(i int) string {
		if e.names > 0 {
			return strconv.Itoa(random.IntN(e.names))
		}
		return fmt.Sprint(part, ":", i)
	}
	if e.kind == "rw" {
		var calls atomic.Int64
		sides := []string{"write", "read", "read"}
		l.lock = func(c *redlatch.Client, name string) redlatch.Locker { return kinds()[sides[calls.Add(1)%3]](c, name) }
	}
	return l
}

func (e episode) start(t *testing.T) (s *site, replica *redistest.Server) {
	if e.replica {
		var servers *redistest.Replicated
		s, servers = withReplica(t)
		replica = servers.Replicas()[0].Server
	} else {
		s = single(t)
	}
	s.shedding = e.shedding
	s.relay.LimitScripts(e.capacity())
	s.relay.RoundTrip(e.before)
	return s, replica
}

// run returns the results of the same calls at two like sites: that of the clients that have lived
// through the trouble, and one whose clients open when the others should have recovered.
func (e episode) run(t *testing.T) (old, fresh requests) {
	troubled, replica := e.start(t)
	spared, _ := e.start(t)
	var comparing, over atomic.Bool
	var background sync.WaitGroup
	defer background.Wait()
	defer over.Store(true)
	onBothSites := func(step func(s *site, i int)) {
		for _, s := range []*site{troubled, spared} {
			background.Go(func() {
				for i := 0; !over.Load(); i++ {
					step(s, i)
				}
			})
		}
	}
	if e.neighbour {
		onBothSites(func(s *site, _ int) {
			s.relay.OccupyWithScript(5 * ms)
			time.Sleep(5 * ms)
		})
	}
	usual := e.load(1, e.rate, time.Hour)
	usual.ended = comparing.Load
	troubled.open(e.clients)
	background.Go(func() { troubled.offer(usual) })

	time.Sleep(sec)
	lingers := e.suffer(troubled, replica, &background)
	troubled.relay.OccupyWithScript(time.Microsecond) // returns when the server has run its queue
	onBothSites(func(s *site, i int) {
		s.relay.RoundTrip(e.after[i%len(e.after)])
		time.Sleep(200 * ms)
	})
	time.Sleep(lingers + e.backlog() + recoversWithin)

	spared.open(e.clients)
	comparing.Store(true)
	length := max(4*sec, time.Duration(100/e.rate)*sec)
	var compared sync.WaitGroup
	compared.Go(func() { old = troubled.offer(e.load(3, e.rate, length)) })
	compared.Go(func() { fresh = spared.offer(e.load(3, e.rate, length)) })
	compared.Wait()
	return old, fresh
}

// backlog returns how long a server needs its spare capacity for the calls that could not be served
// during the trouble, and still wait at its end. Even a perfect client is slower for that long.
func (e episode) backlog() time.Duration {
	lasts := e.lasts
	if e.trouble == "restart" && e.replica {
		lasts += failoverPause
	}
	return time.Duration(float64(min(lasts, e.limit)) * e.usage / (1 - e.usage))
}

// suffer causes the trouble, and returns for how much longer it lingers by itself.
func (e episode) suffer(s *site, replica *redistest.Server, background *sync.WaitGroup) (lingers time.Duration) {
	switch e.trouble {
	case "spike":
		s.relay.RoundTrip(e.delay)
		lingers = e.delay // what is under way keeps its delay
	case "freeze":
		s.server.Stop(s.t)
		defer s.server.Cont(s.t)
	case "burst":
		background.Go(func() { s.offer(e.load(2, min(5*e.rate, 1000/e.lasts.Seconds()), e.lasts)) })
		if e.names > 0 {
			lingers = e.limit // the burst's waiters
		}
	case "hidden limit":
		s.relay.HideLimit()
		fallthrough
	case "limit":
		s.relay.LimitScripts(int(e.rate))
		defer s.relay.LimitScripts(e.capacity())
	case "lost replies":
		var scripts atomic.Int64
		s.relay.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == "EVALSHA" && scripts.Add(1)%10 == 0 {
				return redistest.LoseReply()
			}
			return redistest.Pass()
		})
		defer s.relay.OnRequest(nil)
	case "restart":
		s.server.Kill(s.t)
		defer s.server.Restart(s.t)
		if e.replica {
			lingers = failoverPause
		}
	case "slow replica":
		replica.DelayAcks(e.delay)
		defer replica.DelayAcks(0)
		lingers = e.delay
	case "long hold":
		if hold, err := e.load(2, 0, 0).lock(s.clients[0], "0").Lock(s.t.Context()); err == nil {
			defer func() { _ = hold.Unlock(context.Background()) }()
		}
	}
	time.Sleep(e.lasts)
	return lingers
}
