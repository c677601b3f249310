package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/page"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestMain(m *testing.M) {
	serveIfAsked()
	goleak.VerifyTestMain(m)
}

// recordOf is a run of one second. Times are in milliseconds: asked, began, ended.
func recordOf(services string, times ...[][3]int64) *record {
	r := &record{fleet: usual(services), end: 1e6, roundTrips: make([][]time.Duration, len(times))}
	for _, list := range times {
		var sections []section
		for _, s := range list {
			sections = append(sections, section{1000 * s[0], 1000 * s[1], 1000 * s[2]})
		}
		r.sections = append(r.sections, sections)
	}
	return r
}

func TestOnlyReadersMayOverlap(t *testing.T) {
	long, short := [][3]int64{{0, 0, 500}}, [][3]int64{{0, 100, 200}}
	for _, services := range []string{"go:plain:1 java:plain:1", "go:read:1 java:write:1", "go:write:1 java:read:1"} {
		_, err := recordOf(services, long, short).evaluate()
		require.ErrorContains(t, err, "did not exclude", services)
	}
	_, err := recordOf("go:read:1 go:read:1 go:write:1", long, short, [][3]int64{{0, 300, 400}}).evaluate()
	require.ErrorContains(t, err, "service 3 began a section 200ms before service 1")
	r, err := recordOf("go:read:1 java:read:1", long, short).evaluate()
	require.NoError(t, err)
	require.InDelta(t, 0.5, r.inUse, 1e-9)
}

func TestNoMoreSectionsOverlapThanThereArePermits(t *testing.T) {
	two := [][3]int64{{0, 0, 500}, {0, 0, 500}}
	r, err := recordOf("go:expirable4:2 java:expirable4:3", two, append(two, [3]int64{0, 500, 900})).evaluate()
	require.NoError(t, err)
	require.InDelta(t, 0.6, r.inUse, 1e-9)
	_, err = recordOf("go:expirable4:2 java:expirable4:3", two, append(two, [3]int64{0, 400, 900})).evaluate()
	require.ErrorContains(t, err, "5 sections at a time, for 100ms")
}

func TestStarvedServiceHasItsWaitAndNoSection(t *testing.T) {
	r, err := recordOf("go:plain:1 java:plain:1", [][3]int64{{0, 0, 400}, {400, 500, 1100}}, [][3]int64{{0, 1200, 1300}}).evaluate()
	require.NoError(t, err)
	require.InDelta(t, 2, r.rate, 1e-9)
	require.InDelta(t, 0.9, r.inUse, 1e-9)
	require.Zero(t, r.services[1].rate)
	require.Equal(t, time.Second, r.services[1].longest)
}

// invented gives each service in Go 60 sections a second, and each in Java 30, but 3 beside Go.
func invented(f fleet) *result {
	r := &result{inUse: 0.9}
	for _, s := range f.services {
		rate, wait := 30.0, time.Second
		if s.language == golang {
			rate, wait = 60, time.Second/10
		} else if f.has(golang) {
			rate, wait = 3, 5*time.Second
		}
		r.services, r.rate = append(r.services, figures{service: s, rate: rate, held: time.Second, longest: wait}), r.rate+rate
	}
	return r
}

func TestPageHasEachCase(t *testing.T) {
	var all comparisons
	for _, bc := range allCases() {
		c := comparison{benchCase: bc, result: invented(bc.fleet)}
		if !c.alone && c.fleet.has(golang) {
			c.inJava = invented(c.fleet.inJava())
		}
		all = append(all, c)
	}
	for _, c := range all {
		require.Equal(t, 1, strings.Count(all.summary(), "| "+c.title()+"  ")+strings.Count(all.summary(), "| "+c.title()+" |"), c.title())
	}

	require.Contains(t, all.pageTable(), "in Java 40ms away")

	require.Empty(t, all.warning())
	all[0].services[0].measured = 2 * usualRoundTrip
	require.Contains(t, all.warning(), "in 1 of")
	require.Contains(t, all.warning(), all[0].pageTitle())

	root := t.TempDir()
	all[len(all)-1].services[2].rate = 0.5
	require.NoError(t, all.save(root+"/docs/benchmarks/fleet", method{Setting: "a machine", Failed: map[string]string{"kinds/x": "overlap"}}))
	for range 2 {
		require.NoError(t, render(root, ""))
	}
	for file, once := range map[string]string{
		"bench/README.md":           "| round trip 10ms, work 30ms ", // it is there only as Java's worst case
		"docs/benchmarks/fleet.csv": "kinds/spin,as given,java:spin:4,0.00,3.00,0.10,0.00,0.00,5000,5.00,,,-work 5ms go:spin:4",
		"docs/benchmarks/fleet.svg": "Go with Redlatch",
	} {
		text, err := os.ReadFile(filepath.Join(root, file))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), once), file)
	}
}

func TestSummaryHasTheWorstServiceOfEitherLanguage(t *testing.T) {
	f := usual(mixed("spin:4"))
	c := comparison{benchCase{group: kindsGroup, name: "spin", fleet: f}, invented(f), invented(f.inJava())}
	c.services[1].rate, c.services[1].longest = 6, 2*time.Second
	require.Equal(t, []string{"kinds/spin", "6.00 (30.0)", "3.00 (30.0)", "2000", "5000", "1000"}, c.mixedRow())
	require.Equal(t, [][]string{
		{"spin lock", "Go", "6.00 locks/s", "30.0 locks/s", "2000 ms", "1000 ms"},
		{"", "Java", "3.00 locks/s", "30.0 locks/s", "5000 ms", "1000 ms"},
	}, c.pageRows())
}

func TestServiceThatStarvesInJavaHasNoInfiniteRatio(t *testing.T) {
	f := usual("go:plain:2 java:plain:1")
	c := comparison{benchCase{fleet: f}, invented(f), invented(f.inJava())}
	c.inJava.services[1].rate = 0
	require.Equal(t, "3.00 (0.00)", c.mixedRow()[2])
	require.NotContains(t, c.text(), "Inf")
}

func TestPageSaysWhatWasMeasured(t *testing.T) {
	_, all, err := load("../../docs/benchmarks/fleet")
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", all.migrationTable()+"<!-- details -->\n"+all.pageTable()))
}

func TestPageHasTheRatesOfTheFleetOnACluster(t *testing.T) {
	_, all, err := load("../../docs/benchmarks/fleet-sharded")
	require.NoError(t, err)
	require.Regexp(t, `^[1-9]`, all.migrationTotals())
	require.NoError(t, page.CheckSection("../..", all.migrationTotals()))
}

func TestRunGoesOnAfterACaseThatFails(t *testing.T) {
	size.NotShort(t)
	t.Setenv("JAVA_HOME", t.TempDir())
	p := plan{length: 20 * time.Millisecond, write: t.TempDir(), cases: []benchCase{
		{migrationGroup, "broken", usual("java:plain:1"), true}, {migrationGroup, "sound", usual("go:plain:1"), true},
	}}
	require.ErrorContains(t, p.run(t.Context(), io.Discard), "migration/broken")
	m, all, err := load(p.write + "/docs/benchmarks/fleet")
	require.NoError(t, err)
	require.Contains(t, m.Failed, "migration/broken")
	require.Len(t, all, 1)
	require.FileExists(t, p.write+"/docs/benchmarks.md")
}

func TestRandomRequestsAreTheSameInBothLanguages(t *testing.T) {
	s := usual("10xgo:plain:random:25ms").services[0]
	arrivals := s.arrivals(0, 100*time.Second)
	require.InEpsilon(t, 4000, len(arrivals), 0.05)
	require.Equal(t, arrivals, s.in(java).arrivals(0, 100*time.Second))
	clients := make(map[int]bool)
	for _, a := range arrivals {
		clients[a.Client] = true
	}
	require.Len(t, clients, 10)
}

func TestPrintedFleetIsItsCommandLine(t *testing.T) {
	for _, c := range allCases() {
		p, err := parse(strings.Fields(c.fleet.String()), io.Discard)
		require.NoError(t, err)
		require.Equal(t, c.fleet, p.cases[0].fleet)
	}
}

func TestWrongCommandLinesAreRefused(t *testing.T) {
	for _, line := range []string{
		"-cases nothing", "-cases many,", "-cluster yes", "-length 0", "-work 1ms", "-cases many go:plain:1", "-cases many -write x", "-render x -write y",
		"listener", "go:plain", "rust:plain:1", "go:red:1", "go:plain:0", "go:plain:1:40", "go:plain:1:0:-1ms", "go:plain:1 -alone",
		"go:expirable1:1 java:expirable4:1", "go:plain:1 java:semaphore1:1",
		"0xgo:plain:1", "xgo:plain:1", "go:plain:random", "go:plain:new", "2xgo:plain:1new",
	} {
		_, err := parse(strings.Fields(line), io.Discard)
		require.Error(t, err, line)
	}
}

func TestProxyAddsItsDelay(t *testing.T) {
	p, err := delay.Start(t.Context(), redistest.Start(t).Addr())
	require.NoError(t, err)
	defer p.Close()
	p.Add(20 * time.Millisecond)
	once, cancel := context.WithCancel(t.Context())
	cancel()
	times, err := p.RoundTrips(once, 0)
	require.NoError(t, err)
	require.GreaterOrEqual(t, slices.Min(times), 20*time.Millisecond)
}

func TestFleetInGoRuns(t *testing.T) {
	size.NotShort(t)
	p, err := parse(strings.Fields("-length 200ms -warm-up 0 -alone go:plain:2 go:multi:1 3xgo:plain:random:50ms go:plain:1new listener"), io.Discard)
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, p.run(t.Context(), &out))
	require.Contains(t, out.String(), "| go:multi:1")
	require.Contains(t, out.String(), "| 3xgo:plain:random")
}

func TestScriptsAreCountedForEachSection(t *testing.T) {
	size.NotShort(t)
	l := new(lab)
	defer func() { require.NoError(t, l.close()) }()
	require.NoError(t, l.open(t.Context()))
	f := usual("2xgo:plain:random:1h") // one request, at the start
	r, err := l.measure(t.Context(), f, 10*time.Millisecond)
	require.NoError(t, err)
	require.InDelta(t, 2, r.scripts, 1e-9, "one takes the lock, and one releases it")
}
