// Package leases_test judges the leases of every kind of lock, while random calls set and keep
// them. The clock is virtual, so the judge can look at a hold and its servers at the same instant:
//
//   - No hold is valid for longer than its servers keep it, less the margin. That is also checked
//     while a call is under way.
//   - No lease is shorter than its call has promised: on the server, and less the margin in
//     ValidUntil.
//   - No lease is longer than its calls and the watchdog allow.
//
// steps_test.go draws the calls, and holds_test.go and tickets_test.go make them. promises_test.go
// says what the manual promises for each, and judge_test.go compares that with what kinds_test.go
// reads from the servers.
package leases_test

import (
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// A sequence is the subtest KIND/NUMBER, so -run repeats it. The seed decides each draw, but
// goroutines race and the library has its own random delays, so a repetition may need -count.
func TestLeasesAreAsLongAsPromisedAndTrustedNoLonger(t *testing.T) {
	t.Parallel()
	count := size.Of(20, 40)
	if testing.Short() {
		count = 10
	}
	reached, total := &tally{counts: make(map[string]int)}, 0
	for stream, k := range kinds {
		count := count * max(k.weight, 1)
		total += count
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			for i := 0; i < count && !t.Failed(); i++ {
				t.Run(strconv.Itoa(i), func(t *testing.T) {
					// Not fixture.Virtual: the judge needs servers in memory, whatever REDLATCH_REAL_CLOCK says.
					synctest.Test(t, func(t *testing.T) {
						t.Cleanup(func() { time.Sleep(time.Minute) }) // a closed connection sleeps once more
						newSequence(t, k, seed.Of(t), stream<<16+i, reached).run()
					})
					reached.add("sequence")
				})
			}
		})
	}
	t.Cleanup(func() {
		if t.Failed() || reached.counts["sequence"] < total { // -run has left sequences out
			return
		}
		for _, situation := range situations {
			assert.Positive(t, reached.counts[situation], "no sequence has reached %q", situation)
		}
	})
}

// situations must be reached, so that no check goes idle unnoticed. Each occurs dozens of times.
var situations = []string{
	"TryLock", "Lock", "hand-off", "re-entry", "inner Unlock", "read under a write lock",
	"Extend", "failed Extend", "Extend in an outage", "renewal", "expiry", "MaxHold",
	"Unlock within a minimum hold", "Detach", "Resume", "failed Resume", "ExtendTicket",
	"permits: Resume", "permits: ExtendTicket", "UpdateLease",
}

// tally counts how often the sequences have reached each situation.
type tally struct {
	mu     sync.Mutex
	counts map[string]int // guarded by mu
}

func (t *tally) add(situations ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, situation := range situations {
		t.counts[situation]++
	}
}
