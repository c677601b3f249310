package overload_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// situationLasts is for how long calls arrive. Troubles begin after a second or more.
const situationLasts = 8 * sec

// situation is a service whose calls each want a free lock, while something else is in trouble.
type situation struct {
	seed           uint64
	kind, topology string
	clients        int
	distance       time.Duration
	server         string // idle, busy (at 60 % of its limit), or hidden (INFO commandstats is refused)
	arrivals       string
	rate           float64 // calls a second, or workers of a pool
	limitedBy      string
	limit, work    time.Duration
	troubles       []trouble
	hurry          hurry
}

// trouble makes replies slow, in a way that fewer calls would not mend.
type trouble struct {
	name        string
	from, delay time.Duration
}

func (tr trouble) String() string { return fmt.Sprintf("%s of %v from %v", tr.name, tr.delay, tr.from) }

func (s situation) String() string {
	return fmt.Sprintf("seed %d: %s, %s %s %v away, %d clients, %s %v, %s %v, work %v, %v, %v", s.seed, s.kind,
		s.server, s.topology, s.distance, s.clients, s.arrivals, s.rate, s.limitedBy, s.limit, s.work, s.hurry, s.troubles)
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return (least + time.Duration(random.Int64N(int64(most-least)))).Round(ms)
}

var lastingDelays = []string{"slow route", "uneven route", "late reader", "slow neighbour"}

// otherScripts is a lasting delay too, but one that makes the server report itself busy.
const otherScripts = "neighbour's scripts"

func drawSituation(seed uint64) situation {
	random := rand.New(rand.NewPCG(seed, 23))
	s := situation{
		seed: seed, kind: oneOf(random, slices.Sorted(maps.Keys(kinds()))...),
		topology: oneOf(random, "single", "single", "primary", "replicated", "cluster"),
		clients:  oneOf(random, 1, 1, 1, 2, 3, 10, 30), distance: oneOf(random, ms, ms, 5*ms, 30*ms),
		server:   oneOf(random, "idle", "idle", "idle", "hidden", "busy"),
		arrivals: oneOf(random, "steady", "step", "bursts", "pool"), rate: oneOf(random, 30.0, 100, 300),
		limitedBy: oneOf(random, "deadline", "deadline", "WithWait", "TryLock", "nothing"),
	}
	if s.limitedBy == "deadline" || s.limitedBy == "WithWait" {
		s.limit = oneOf(random, 200*ms, 500*ms, sec, 2*sec, 5*sec)
	}
	patience := cmp.Or(s.limit, 2*sec)
	s.work = oneOf(random, 10*ms, 10*ms, patience*2/5)
	names := append([]string{"stall"}, lastingDelays...)
	switch s.topology {
	case "cluster":
		names = append(names, "moving slot")
	case "primary", "replicated":
		names = append(names, "failover")
	}
	for _, i := range random.Perm(len(names))[:1+random.IntN(2)] {
		s.troubles = append(s.troubles, trouble{names[i], between(random, sec, 3*sec), between(random, 30*ms, min(patience, 3*sec)*3/5)})
	}
	if random.IntN(5) == 0 {
		s.troubles[0].name = otherScripts
	}
	return s
}

// risingLatency is a lasting delay that takes seconds to reach its full length.
const risingLatency = "rising latency"

// drawMixedSituation adds a minority of hurried calls to a situation, a rising latency, or both.
func drawMixedSituation(seed uint64) situation {
	s := drawSituation(seed)
	random := rand.New(rand.NewPCG(seed, 24))
	addition := oneOf(random, "hurry", "hurry", "rise", "both")
	if addition != "rise" {
		s.hurry = hurry{every: oneOf(random, 4, 6, 20), limit: oneOf(random, 50*ms, 100*ms, 200*ms), waits: random.IntN(2) == 0}
	}
	if addition != "hurry" {
		s.troubles[0].name = risingLatency
	}
	return s
}

func (s situation) has(names ...string) bool {
	return slices.ContainsFunc(s.troubles, func(tr trouble) bool { return slices.Contains(names, tr.name) })
}

// leftToTheSetting names the reason if the manual asks for ShedNever in this situation. unprotected
// are the requests of the run with ShedNever.
func (s situation) leftToTheSetting(unprotected requests) string {
	const maxBudget = 1500 * ms
	budget := min(cmp.Or(s.limit, maxBudget), maxBudget)
	slowestGrant := sec
	if s.topology == "primary" || s.topology == "replicated" { // a grant takes two round trips
		slowestGrant = maxBudget
	}
	tolerated := min(cmp.Or(s.limit, time.Hour)*2/3, slowestGrant)
	if n := float64(s.hurry.every); n > 0 { // the manual's means: arithmetic, and harmonic if busy
		short := float64(max(s.hurry.limit, 100*ms))
		tolerated = time.Duration((float64(tolerated)*(n-1) + short*2/3) / n)
		budget = time.Duration(n / ((n-1)/float64(budget) + 1/short))
	}
	grantsTakeOver := func(d time.Duration) bool {
		return unprotected.count(func(r *request) bool { return r.granted-r.arrived > d }) > len(unprotected)/100
	}
	busy := s.server == "busy" || s.has(otherScripts)
	switch {
	case busy && grantsTakeOver(budget/2):
		return "a busy server's grants take over half of the budget"
	case !busy && (s.has(lastingDelays...) || s.has(risingLatency)) && grantsTakeOver(tolerated):
		return "grants take over two thirds of the deadline, or over a second (1.5 s with a replica)"
	default:
		return ""
	}
}

// scene is a site with the operator's procedure for its topology: a failover, or a slot's move.
type scene struct {
	*site
	procedure func(lasts time.Duration)

	mu     sync.Mutex
	delays map[string]time.Duration // by trouble
}

func (s situation) start(t *testing.T) *scene {
	c := &scene{delays: map[string]time.Duration{"distance": s.distance}}
	switch s.topology {
	case "single":
		c.site = single(t)
	case "cluster":
		cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
		from, to, slot := cluster.MasterOf(t, "{a}"), cluster.MasterOf(t, "{b}"), cluster.Slot("{a}")
		c.site = newSite(t, from.Server, from.Relay(), cluster.Servers())
		c.procedure = func(lasts time.Duration) {
			cluster.BeginMove(t, slot, to)
			time.Sleep(lasts)
			cluster.MoveKeys(t, slot, to)
			cluster.EndMove(t, slot, to)
		}
	default:
		var servers *redistest.Replicated
		c.site, servers = withReplica(t)
		next := servers.Replicas()[0]
		if s.topology == "replicated" {
			c.servers = config.Replicated(c.relay.URL(), next.URL())
		}
		time.Sleep(15 * sec) // a replica that has just started is no successor
		c.procedure = func(time.Duration) {
			servers.Promote(t, next)
			if s.topology == "primary" {
				c.relay.LeadTo(next.Addr())
			}
		}
	}
	c.relay.RoundTrip(s.distance)
	c.relay.LimitScripts(50_000)
	if s.server == "hidden" {
		c.answerQuestions(redistest.AnswerError("NOPERM this user has no permissions to run the 'info' command"))
	}
	return c
}

// delay sets one trouble's part of the round trip.
func (c *scene) delay(name string, d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delays[name] = d
	route := c.delays["distance"] + c.delays["slow route"] + c.delays["uneven route"] + c.delays[risingLatency]
	c.relay.Delay(route/2, route/2+c.delays["late reader"])
}

func (c *scene) suffer(tr trouble, random *rand.Rand) {
	end := time.Now().Add(situationLasts - sec)
	time.Sleep(tr.from)
	defer c.delay(tr.name, 0)
	for time.Now().Before(end) {
		length := between(random, tr.delay/3, tr.delay)
		switch tr.name {
		case "slow route":
			c.delay(tr.name, tr.delay)
			time.Sleep(time.Until(end))
		case risingLatency:
			for percent := range 100 {
				c.delay(tr.name, tr.delay*time.Duration(percent)/100)
				time.Sleep(30 * ms)
			}
			time.Sleep(time.Until(end))
		case "uneven route":
			c.delay(tr.name, between(random, 0, tr.delay))
			time.Sleep(length / 2)
		case "late reader": // all replies wait for the process's next turn on a processor
			for ; length > 0; length -= 5 * ms {
				c.delay(tr.name, length)
				time.Sleep(5 * ms)
			}
		case "slow neighbour":
			c.relay.Occupy(length)
			time.Sleep(length + length/10)
		case otherScripts:
			c.runOtherScripts(tr.delay, time.Until(end))
		case "stall":
			c.server.Stop(c.t)
			time.Sleep(tr.delay)
			c.server.Cont(c.t)
			return
		default:
			c.procedure(tr.delay)
			return
		}
	}
}

func (s situation) load() load {
	// In a cluster, both tags are at the master that is in trouble. A fifth of the calls want {a}.
	l := load{seed: s.seed, lock: kinds()[s.kind], work: s.work, hurry: s.hurry, name: func(i int) string { return fmt.Sprintf("{%c}item:%d", "adddd"[i%5], i) }}
	switch s.limitedBy {
	case "deadline":
		l.deadline = s.limit
	case "WithWait", "TryLock":
		l.options = []redlatch.AcquireOption{redlatch.WithWait(s.limit)}
	}
	switch s.arrivals {
	case "steady":
		l.phases = []phase{{s.rate, situationLasts}}
	case "step":
		l.phases = []phase{{s.rate / 10, situationLasts * 3 / 8}, {s.rate, situationLasts * 5 / 8}}
	case "bursts":
		l.phases = slices.Repeat([]phase{{s.rate / 5, 900 * ms}, {8 * s.rate, 100 * ms}}, int(situationLasts/sec))
	case "pool":
		l.pause = sec
	}
	return l
}

// run leaves the hurried requests out of its result, since most troubles fail those anyway.
func (s situation) run(t *testing.T, shedding config.LoadShedding) requests {
	c := s.start(t)
	c.shedding = shedding
	c.open(s.clients)
	if s.server == "busy" {
		c.relay.LimitScripts(int(2 * s.rate / 0.6))
	}
	var troubles sync.WaitGroup
	defer troubles.Wait()
	for i, tr := range s.troubles {
		troubles.Go(func() { c.suffer(tr, rand.New(rand.NewPCG(s.seed, uint64(i)))) }) //nolint:gosec // an index is not negative
	}
	if s.arrivals == "pool" {
		return c.pool(int(s.rate), situationLasts, s.load()).unhurried()
	}
	return c.offer(s.load()).unhurried()
}
