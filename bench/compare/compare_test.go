package main

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestMain(m *testing.M) {
	libraries.ServeTaker()
	delay.Serve()
	goleak.VerifyTestMain(awaitingRueidis{m})
}

// awaitingRueidis runs the tests, and gives their goroutines time to end. When a node leaves its
// list, the cluster client of rueidislock keeps that node's connections for 5 s, even after Close.
type awaitingRueidis struct{ *testing.M }

func (m awaitingRueidis) Run() int {
	code := m.M.Run()
	for began := time.Now(); goleak.Find() != nil && time.Since(began) < 15*time.Second; {
		time.Sleep(100 * time.Millisecond)
	}
	return code
}

func TestRatioIsThatOfEachRoundByItself(t *testing.T) {
	t.Parallel()
	player := func(medians ...time.Duration) *player {
		p := &player{}
		for _, median := range medians {
			p.turns = append(p.turns, turn{Outcome: libraries.Outcome{Median: median}})
		}
		return p
	}
	// The machine was busy in the second and third rounds.
	floor, slow := player(1, 10, 20, 1, 1), player(2, 20, 40, 2, 3)
	median := figures[slices.IndexFunc(figures, func(f figure) bool { return f.name == medianTime })]
	require.Equal(t, spread{2, 2, 3}, median.ratio(slow, floor))
}

func TestIntervalHasTheTrueMedianInMostRuns(t *testing.T) {
	t.Parallel()
	const runs = 10_000
	random := rand.New(rand.NewPCG(1, 2))
	for _, rounds := range []int{7, 15, 45, 200} {
		hits := 0
		for range runs {
			list := make([]float64, rounds)
			for i := range list {
				list[i] = random.ExpFloat64() // not symmetric, as times are
			}
			if s := spreadOf(list); s.Low <= math.Ln2 && math.Ln2 <= s.High {
				hits++
			}
		}
		require.InDelta(t, 0.97, float64(hits)/runs, 0.02, "%d rounds", rounds)
	}
}

// Redlatch and the floor lock and unlock on a real server, or the comparison fails. The other
// libraries are left to make bench: a fault of theirs must not fail a test.
func TestRedlatchAndTheFloorTakeTheirTurns(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	s, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	p := plan{rounds: 2, slice: 10 * time.Millisecond, java: &jvm.Lazy{}}
	defer func() { require.NoError(t, p.java.Close()) }()
	p.libraries = slices.DeleteFunc(libraries.All(p.java), func(l *libraries.Library) bool {
		return !l.Floor && l.Name != "redlatch"
	})
	for _, c := range chosen("8 callers,64 with a replica,16,hand,permits,2 of 20", true) {
		quick := *c
		quick.load.Time = min(c.load.Time, 50*time.Millisecond)
		quick.load.Callers = min(c.load.Callers, 16)
		players, err := quick.measure(t.Context(), p, s)
		require.NoError(t, err, c.name)
		for _, l := range players {
			require.Len(t, l.turns, p.rounds, l.Name)
			require.Positive(t, l.turns[1].server.scripts, l.Name)
		}
		var table bytes.Buffer
		c.print(&table, players)
		require.Contains(t, table.String(), "redlatch")
	}
}

func TestLockWithADistantReplicaTakesTwoRoundTrips(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	s, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	redlatch, err := libraries.Choose(libraries.All(nil), "redlatch")
	require.NoError(t, err)
	c := distantReplica(30)
	c.load.Time = 100 * time.Millisecond
	players, err := c.measure(t.Context(), plan{rounds: 1, libraries: redlatch}, s)
	require.NoError(t, err)
	measured := players[0].turns[0]
	require.Greater(t, measured.LockMedian, roundTrip*3/2)
	require.Greater(t, measured.Median, measured.LockMedian)
	document, err := report{Comparisons: []result{c.result(players)}}.document()
	require.NoError(t, err)
	require.Regexp(t, `replica, 30 requests/s \| [1-9][0-9.]+; [1-9][0-9.]+ \| –`, document)
}

func TestNestedCallAndTransferFillTheirRows(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	s, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	redlatch, err := libraries.Choose(libraries.All(nil), "redlatch")
	require.NoError(t, err)
	var measured report
	for _, c := range chosen("nested,transfer", true) {
		quick := *c
		quick.load.Time, quick.distant = 300*time.Millisecond, false
		players, err := quick.measure(t.Context(), plan{rounds: 1, libraries: redlatch}, s)
		require.NoError(t, err, c.name)
		require.Positive(t, players[0].turns[0].server.scripts, c.name)
		measured.Comparisons = append(measured.Comparisons, c.result(players))
	}
	document, err := measured.document()
	require.NoError(t, err)
	require.Regexp(t, `\| a nested call \| [0-9.]+ ms \| – \|\n\| a fenced transfer \| [0-9.]+ ms \| – \|`, document)
}

// deafClient hangs until it is closed, whatever its context says.
type deafClient chan struct{}

func (d deafClient) Run(context.Context, libraries.Load) (libraries.Outcome, error) {
	<-d
	return libraries.Outcome{}, nil
}

func (d deafClient) Close(context.Context) error { close(d); return nil }

func TestLibraryThatHangsFailsItsComparison(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		deaf := &libraries.Library{Name: "deaf", Requests: func(context.Context, libraries.Servers, int) (libraries.Client, error) {
			return make(deafClient), nil
		}}
		p := plan{rounds: 1, slice: time.Second, libraries: []*libraries.Library{deaf}}
		_, err := comparisons[0].measure(t.Context(), p, servers{single: new(redistest.Server)})
		require.ErrorIs(t, err, errOverdue)
		require.ErrorContains(t, err, "deaf")
	})
}

func TestFailuresCostOnlyTheirOwnResults(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	servers, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	broken := &libraries.Library{Name: "broken", Requests: func(context.Context, libraries.Servers, int) (libraries.Client, error) {
		return nil, errors.New("no connection")
	}}
	working, err := libraries.Choose(libraries.All(nil), "redlatch")
	require.NoError(t, err)
	s := &session{
		plan:    plan{rounds: 1, slice: 10 * time.Millisecond, write: t.TempDir(), libraries: append(working, broken)},
		servers: servers, report: report{Machine: machine{Commit: "a"}, Failed: map[string]string{}}, warm: map[string]bool{},
	}
	for _, c := range comparisons[:2] {
		s.do(t.Context(), c.name, func() error { return s.compare(t.Context(), c) })
	}
	require.ErrorContains(t, errors.Join(s.errs...), "broken: open: no connection")
	saved, err := loadReport(filepath.Join(s.write, dataFile))
	require.NoError(t, err)
	require.NotNil(t, saved.comparison(comparisons[1].name).of("redlatch"))
	document, err := saved.document()
	require.NoError(t, err)
	require.Contains(t, document, "**Failed, wholly or for one library: “requests of 1 caller” “requests of 8 callers”.**")
}

// The section is never edited by hand: the JSON beside it has the same figures.
func TestDocumentSaysWhatWasMeasured(t *testing.T) {
	t.Parallel()
	r, err := loadReport("../../docs/benchmarks.json")
	require.NoError(t, err)
	document, err := r.document()
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", document))
}

func TestAddedRowsHaveTheirOwnCommitAndLeaveTheOthers(t *testing.T) {
	t.Parallel()
	row := func(c *comparison, micros float64) result {
		return result{Name: c.name, Entries: []entry{{Library: "redlatch", Figures: map[string]spread{sectionTime: {Median: micros}}}}}
	}
	on := func(commit string) machine { return machine{Commit: commit, Libraries: []about{{Name: "redlatch"}}} }
	earlier := report{Machine: on("commit a"), Comparisons: []result{row(comparisons[0], 1000), row(comparisons[1], 1000)}}
	part := report{Machine: on("commit b"), Comparisons: []result{row(comparisons[1], 500)}, Renewal: &renewal{}}
	both := part.addedTo(earlier)
	for _, r := range []report{both, report{Machine: earlier.Machine}.with(both)} {
		document, err := r.document()
		require.NoError(t, err)
		for _, want := range []string{
			"`make bench`, commit a, ", "| 1 caller | 1000 locks/s |", "| 8 callers † | 2000 locks/s |",
			"\n† commit b, ", "of a core †.",
		} {
			require.Contains(t, document, want)
		}
	}
}

func TestHeadlineNamesTheRedissonThatEachRowHasMeasured(t *testing.T) {
	t.Parallel()
	with := func(release string, rows ...*comparison) report {
		r := report{Machine: machine{Libraries: []about{{Name: "redisson", Version: release}}}}
		for _, c := range rows {
			r.Comparisons = append(r.Comparisons, result{Name: c.name, Entries: []entry{{Library: "redisson"}}})
		}
		return r
	}
	earlier := with("4.8.0", comparisons[:2]...)
	for want, r := range map[string]report{
		"| Redisson 4.8.0 |":                   earlier,
		"| Redisson 4.9.0 |":                   with("4.9.0", comparisons[:2]...).addedTo(earlier),
		"| Redisson 4.8.0, Redisson 4.9.0 † |": with("4.9.0", comparisons[1]).addedTo(earlier),
	} {
		document, err := r.document()
		require.NoError(t, err)
		require.Contains(t, document, want)
	}
}

func TestTableOfSetsHasRatesAndLatencies(t *testing.T) {
	t.Parallel()
	with := func(library string, section, p99 float64) entry {
		return entry{
			Library: library, Figures: map[string]spread{sectionTime: {Median: section}, tailTime: {Median: p99}},
			ToRedlatch: map[string]spread{sectionTime: {Median: section / 2000}},
		}
	}
	row := result{Name: "sets of 2 of 20 accounts", Entries: []entry{with("redlatch", 2000, 120_000), with("redislock", 2500, 7500)}}
	document, err := report{Comparisons: []result{row}}.document()
	require.NoError(t, err)
	require.Contains(t, document, "| 2 of 20 accounts | 500 locks/s; 120 ms | 1.25×; 7.50 ms | – |")
	require.Equal(t, 1, strings.Count(document, "2 of 20 accounts"))
}

func TestGuardFindsARatioThatIsWorse(t *testing.T) {
	t.Parallel()
	with := func(low, high float64) report {
		e := entry{Library: "redlatch", ToFirst: map[string]spread{medianTime: {low, (low + high) / 2, high}}}
		return report{Comparisons: []result{{Name: "requests", Entries: []entry{e}}}}
	}
	committed := with(1.0, 1.2)
	require.NoError(t, with(1.1, 2.0).guard(committed), "it may be as good as before")
	require.NoError(t, with(1.4, 1.5).guard(committed), "within the tolerance")
	require.ErrorContains(t, with(1.6, 1.7).guard(committed), "requests: p50 µs is 1.65 (1.60–1.70) times the floor")
	require.ErrorContains(t, committed.guard(report{}), "no ratio in common")
	withNewCase := with(1.0, 1.2)
	withNewCase.Comparisons = append(withNewCase.Comparisons, result{Name: "new", Entries: committed.Comparisons[0].Entries})
	require.ErrorContains(t, withNewCase.guard(committed), "new: the report lacks this case")
	besideAnother := with(1.0, 1.2)
	c := &besideAnother.Comparisons[0]
	c.Entries = slices.Insert(c.Entries, 0, entry{Library: "redsync"})
	require.ErrorContains(t, besideAnother.guard(committed), "no ratio in common")
}

func TestNoPartOfTheCommandLineIsIgnored(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"-libraries floor redlatch": "no flag",
		"-cases hand,nope":          "no comparison",
		"-cases hand,":              "no comparison",
		"-cases 256 -short":         "no comparison",
		"-cases peak -short":        "no comparison",
		"-add -cases permits":       "needs -write",
		"-add -write b":             "without holds",
		"-render a -write b":        "measures nothing",
		"-replicas 1 -write b":      "-replicas",
		"-guard a -write b":         "either",
	} {
		_, err := parse(strings.Fields(line))
		require.ErrorContains(t, err, want, line)
	}
	_, err := parse(strings.Fields("-cases 256,holds"))
	require.NoError(t, err)
}
