package interop

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

// counterRun is one run of a program, on a semaphore or latch of its own.
type counterRun struct {
	caller
	t      *testing.T
	client *redlatch.Client
	server *redistest.Endpoint
	taken  []string // the ids of all permits so far
}

func (p pair) newCounterRun(t *testing.T, java caller) *counterRun {
	t.Helper()
	java.of.Name = fmt.Sprintf("program:%d", made.Add(1))
	server := redistest.At(p.masterOf(java.of.Name).Addr())
	server.KeepConnection(t)
	return &counterRun{caller: java, t: t, client: p.inGo, server: server}
}

// counterStep is a method with its arguments.
type counterStep struct {
	method
	n, hours int
	permits  [2]int // by their age: 0 is the newest
}

func (s counterStep) String() string {
	return fmt.Sprintf("%s with n %d, %d h, permits %v", s.name, s.n, s.hours, s.permits)
}

func (r *counterRun) do(s counterStep, inGo bool) string {
	r.t.Helper()
	c := invocation{counterRun: r, ctx: bounded(r.t), n: s.n, time: time.Duration(s.hours) * time.Hour}
	for _, age := range s.permits {
		id := strings.Repeat("0", 32) // nobody has it
		if age < len(r.taken) {
			id = r.taken[len(r.taken)-1-age]
		}
		c.ids = append(c.ids, id)
	}
	c.ids = slices.Compact(c.ids)
	call := s.inJava
	if inGo {
		call = s.inGo
	}
	result, err := call(c)
	require.NoError(r.t, err, "%v; in Go: %v", s, inGo)
	return result
}

func (r *counterRun) sortedSet() string { return config.Suffixed(r.of.Name, "timeout") }

// stored is the counter in Redis.
func (r *counterRun) stored() (value int, there bool) {
	reply := r.server.Do(r.t, "GET", r.of.Name)
	if reply.IsNil() {
		return 0, false
	}
	value, err := strconv.Atoi(reply.Text())
	require.NoError(r.t, err)
	return value, true
}

// waitLimit is short only where the latch is closed.
func (r *counterRun) waitLimit() time.Duration {
	if count, _ := r.stored(); count > 0 {
		return 10 * time.Millisecond
	}
	return patience
}

// state is what Redis has. With swept, permits whose lease is over count as free.
func (r *counterRun) state(swept bool) string {
	value, there := r.stored()
	var out []string
	for member := range slices.Chunk(r.server.Do(r.t, "ZRANGE", r.sortedSet(), "0", "-1", "WITHSCORES").Texts(), 2) {
		score, err := strconv.ParseInt(member[1], 10, 64)
		require.NoError(r.t, err, "a JVM can't read this score")
		left := hours(time.Until(time.UnixMilli(score)))
		switch {
		case score == 922337203685477:
			left = "never"
		case score == 1 && swept:
			value++
			continue
		case score == 1:
			left = "over"
		}
		out = append(out, fmt.Sprintf("#%d %s", slices.Index(r.taken, hex.EncodeToString([]byte(member[0]))), left))
	}
	slices.Sort(out)
	if !there {
		return fmt.Sprintf("no counter, out %v", out)
	}
	ttl := time.Duration(r.server.Do(r.t, "PTTL", r.of.Name).Int()) * time.Millisecond
	return fmt.Sprintf("counter %d, ends %s, out %v", value, hours(ttl), out)
}

// onServer is a step that no client makes.
func onServer(name string, change func(c invocation)) method {
	step := func(c invocation) (string, error) {
		change(c)
		return "", nil
	}
	return method{name: name, inJava: step, inGo: step}
}

var (
	leaseEnds = onServer("the lease ends", func(c invocation) {
		id, err := hex.DecodeString(c.ids[0])
		require.NoError(c.t, err)
		c.server.Do(c.t, "ZADD", c.sortedSet(), "XX", "1", string(id))
	})
	counterEvicted = onServer("the counter is evicted", func(c invocation) { c.server.Do(c.t, "DEL", c.of.Name) })
)

func methodsOf(k kind) []method {
	all := map[string][]method{
		counting.name: slices.Concat(methodsOfEither, methodsOfPlain),
		expiring.name: slices.Concat(methodsOfEither, methodsOfExpirable),
		latch.name:    slices.Clone(methodsOfLatch),
	}[k.name]
	return slices.DeleteFunc(all, func(m method) bool { return !javaIs(m.since[0], m.since[1]) })
}

// randomCounterPrograms runs each program in Java, in Go, and with a random language for each step.
// After each step it compares the results and the data in Redis. It stays clear of what
// differsOnPurpose shows, and does not compare messages, of which Go sends more.
//
// REDLATCH_PROGRAMS is the number of programs. REDLATCH_SEED gives other ones.
func randomCounterPrograms(t *testing.T, p pair) {
	const steps = 30
	programs, err := strconv.Atoi(envOr("REDLATCH_PROGRAMS", map[bool]string{false: "5", true: "100"}[everything]))
	require.NoError(t, err)
	first, methods, java := seed.Of(t), methodsOf(p.kind), p.caller(t, p.kind.inJava(""))
	rnd := rand.New(rand.NewPCG(first, 0))
	for range programs {
		inJava, inGo, inBoth := p.newCounterRun(t, java), p.newCounterRun(t, java), p.newCounterRun(t, java)
		var story strings.Builder
		for range steps {
			s := counterStep{methods[rnd.IntN(len(methods))], rnd.IntN(4), 1 + rnd.IntN(3), [2]int{rnd.IntN(3), rnd.IntN(3)}}
			if p.kind.name == expiring.name {
				avoidDifferences(s, inJava, inGo, inBoth)
			}
			want := inJava.do(s, false) + "; " + inJava.state(true)
			mixed := rnd.IntN(2) == 0
			fmt.Fprintf(&story, "%v (mixed run in Go: %v): %s\n", s, mixed, want)
			require.Equal(t, want, inGo.do(s, true)+"; "+inGo.state(true), "Go differs after\n%s", &story)
			require.Equal(t, want, inBoth.do(s, mixed)+"; "+inBoth.state(true), "the mixed run differs after\n%s", &story)
		}
	}
	t.Logf("%d programs, %d steps, each run in Java, in Go and in both: 0 differences, seed %d", programs, programs*steps, first)
}

// avoidDifferences takes away what a step on an expirable semaphore treats differently on purpose.
func avoidDifferences(s counterStep, runs ...*counterRun) {
	for _, r := range runs {
		if s.name == "addPermits" {
			r.server.Do(r.t, "PERSIST", r.of.Name)
			r.server.Do(r.t, "PERSIST", r.sortedSet())
		}
		if value, _ := r.stored(); value < 0 && strings.HasPrefix(s.name, "tryAcquire") {
			must[int](r.t, r.caller, "availablePermits") // sweeps all
		}
	}
}

// differsOnPurpose lists in what the expirable semaphore of Go differs from that of Java.
func differsOnPurpose(t *testing.T, p pair) {
	step := func(m method, n int) counterStep { return counterStep{method: m, n: n, hours: 1} }
	named := func(name string, n int) counterStep {
		return step(methodsOfEither[slices.IndexFunc(methodsOfEither, func(m method) bool { return m.name == name })], n)
	}
	take, end, evict, free := step(takeOne, 0), step(leaseEnds, 0), step(counterEvicted, 0), step(releaseOne, 0)
	for _, d := range []struct {
		what         string
		steps        []counterStep // after trySetPermits(2) and one acquisition
		inJava, inGo string        // the last result, and the state
	}{
		{
			"queries do not sweep",
			[]counterStep{end, named("availablePermits", 0)},
			"2; counter 2, ends never, out []", "2; counter 1, ends never, out [#0 over]",
		},
		{
			"the semaphore outlives a lease",
			[]counterStep{named("expire", 0), {method: takeOne, hours: 5}},
			"true; counter 0, ends 4h0m0s, out [#0 1h0m0s #1 5h0m0s]", "true; counter 0, ends 5h0m0s, out [#0 1h0m0s #1 5h0m0s]",
		},
		{
			"an acquisition sweeps more permits than it wants",
			[]counterStep{take, end, {method: leaseEnds, permits: [2]int{1, 1}}, named("addPermits", 1), take},
			"false; counter 0, ends never, out [#%d over]", "true; counter 0, ends never, out [#2 1h0m0s]",
		},
		{
			"AddPermits keeps the TTL",
			[]counterStep{named("expire", 0), named("addPermits", 2)},
			"<nil>; counter 2, ends never, out [#0 1h0m0s]", "<nil>; counter 2, ends 4h0m0s, out [#0 1h0m0s]",
		},
		{
			"the release of an expired id changes nothing",
			[]counterStep{end, free},
			"false; counter 2, ends never, out []", "false; counter 1, ends never, out [#0 over]",
		},
		{
			"a release does not make a counter anew",
			[]counterStep{evict, free},
			"true; counter 1, ends never, out []", "false; no counter, out [#0 1h0m0s]",
		},
		{
			"TrySetPermits subtracts the permits that are out",
			[]counterStep{evict, named("trySetPermits", 2)},
			"true; counter 2, ends never, out [#0 1h0m0s]", "true; counter 1, ends never, out [#0 1h0m0s]",
		},
	} {
		for inGo, want := range map[bool]string{false: d.inJava, true: d.inGo} {
			r, result := p.newCounterRun(t, p.caller(t, expiring.inJava(""))), ""
			for _, s := range append([]counterStep{named("trySetPermits", 2), take}, d.steps...) {
				result = r.do(s, inGo)
			}
			// Of two permits with one score, Redis has that with the greater id last.
			want = strings.Replace(want, "%d", strconv.Itoa(slices.Index(r.taken, slices.Max(r.taken))), 1)
			require.Equal(t, want, result+"; "+r.state(false), "%s; in Go: %v", d.what, inGo)
		}
	}
}
