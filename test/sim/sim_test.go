// Package sim_test runs clients, servers and the network between them in one process, with a
// virtual clock and random faults.
//
// A schedule is what happens to some processes that share some locks. Its seed decides all of it:
// the servers, the work, the faults, and how long each message takes. After each event, the
// simulation looks whether the client's promises hold (check_test.go, starvation_test.go).
//
// REDLATCH_SEED=n runs the schedules from that seed on, REDLATCH_SCHEDULES=n says how many, and
// REDLATCH_SECONDS=n for how long. REDLATCH_EVERY=n runs each n-th one only: every fourth from seed
// 3 on has semaphores, a latch or tickets (themes_test.go). Every sixteenth from seed 6 on has
// multi-locks, from seed 10 on writers that hand off, and from seed 14 on forced unlocks during
// hand-offs. The Go runtime decides some things by chance: the order of goroutines, of maps, and of
// the cases of a select. So a seed only reproduces its schedule exactly in the binary of
// scripts/simulate.sh. REDLATCH_KEEP_GOING=1 goes on after a fault, and REDLATCH_MESSAGES=1 adds
// requests and replies to the trace of a partition.
package sim_test

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// One goroutine at a time runs, and memory is freed between schedules only. So the order of
// goroutines is the same each time.
func TestMain(m *testing.M) {
	if log := os.Getenv("REDLATCH_SEARCH_LOG"); log != "" {
		os.Exit(printVerdict(log))
	}
	redistest.DiscardDefaultLog()
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(1 << 30) // a schedule that never ends must not take all memory
	m.Run()
}

func TestSchedulesBreakNoPromise(t *testing.T) {
	schedules, writeHandOffs, forcedHandOffs := 0, 0, 0
	runSchedules(t, usualSchedules, func(seed uint64) outcome {
		o := simulate(seed)
		schedules++
		writeHandOffs += o.calls[writeHandOff]
		forcedHandOffs += o.calls[forcedHandOff]
		return o
	})
	if schedules >= usualSchedules && setting(t, "REDLATCH_EVERY", 1) == 1 {
		require.Positive(t, writeHandOffs, "no schedule has handed a write lock off")
		require.Positive(t, forcedHandOffs, "no schedule has forced a lock open after a local hand-off")
	}
}

const (
	// usualSchedules is a number and no time, so that a fast machine runs the same ones as a slow
	// one.
	usualSchedules = 128
	unlimited      = 1e12
)

// setting reads a number from the environment.
func setting(t *testing.T, name string, byDefault uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return byDefault
	}
	n, err := strconv.ParseUint(text, 10, 64)
	require.NoError(t, err, name)
	return n
}

// runSchedules runs the schedules of successive seeds, until one shows a fault.
func runSchedules(t *testing.T, usual uint64, schedule func(seed uint64) outcome) {
	t.Helper()
	if os.Getenv("REDLATCH_SECONDS") != "" {
		usual = unlimited
	}
	first, most := setting(t, "REDLATCH_SEED", 1), setting(t, "REDLATCH_SCHEDULES", usual)
	length := time.Duration(setting(t, "REDLATCH_SECONDS", 0)) * time.Second //nolint:gosec // far below the limit
	calls, hash := make(map[string]int), uint64(0)
	began, virtual := time.Now(), time.Duration(0)
	const often = 10_000
	every, schedules := setting(t, "REDLATCH_EVERY", 1), uint64(0)
	for ; schedules < most && (time.Since(began) < length || most < unlimited); schedules++ {
		seed := first + schedules*every
		if schedules > 0 && schedules%often == 0 {
			t.Logf("%d schedules are done, the next seed is %d", schedules, seed)
		}
		o := runSeed(t, seed, schedule)
		virtual += o.took
		hash = hash*31 + o.hash
		for call, n := range o.calls {
			calls[call] += n
		}
		if len(o.faults) > 0 {
			t.Errorf("after %d schedules, REDLATCH_SEED=%d REDLATCH_SCHEDULES=1 shows:\n%s%q", schedules+1, seed, o.trace(), o.faults)
			if os.Getenv("REDLATCH_KEEP_GOING") == "" {
				return
			}
		}
	}
	took := time.Since(began)
	t.Logf("%d schedules from seed %d in %v, %.0f a minute; %v of virtual time; hash %x",
		schedules, first, took.Round(time.Millisecond), float64(schedules)/took.Minutes(), virtual.Round(time.Second), hash)
	var summary []byte
	for _, call := range slices.Sorted(maps.Keys(calls)) {
		summary = fmt.Appendf(summary, " %s %d,", call, calls[call])
	}
	t.Log(string(summary))
}

// runs is how many schedules this process has run.
var runs int

// runSeed runs one schedule. Between two of them, memory is freed, which would disturb their order.
func runSeed(t *testing.T, seed uint64, schedule func(seed uint64) outcome) (o outcome) {
	t.Helper()
	runs++
	if runs%20 == 0 {
		runtime.GC()
	}
	synctest.Test(t, func(*testing.T) { o = schedule(seed) })
	return o
}
