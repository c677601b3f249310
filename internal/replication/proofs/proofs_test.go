// Package proofs_test checks that whole clients get the proof that each script needs.
package proofs_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { fixture.Main(m) }

type proof int

const (
	// commit: the script gives trust or changes a count. It travels with its WAIT (Commit).
	commit proof = iota + 1
	// verdict: the script prolongs trust, which counts after Master.AwaitRenewalVerdict.
	verdict
	// repeat: the script releases, and is repeated at a new master (Master.Guard). If holds remain,
	// their new lease needs Master.AwaitRenewalVerdict.
	repeat
	// none: no caller relies on its effect at the next master.
	none
)

// proofs says which proof each script needs. Its forms with a note or in the line need the same.
// The engine's recounts give no trust, and so need no proof.
var proofs = map[proof]string{
	commit: `acquire acquire_all reenter hand_off fair_acquire fair_hand_off fenced_acquire fenced_reenter fenced_hand_off
		grouped_acquire grouped_reenter grouped_hand_off read_acquire read_set write_acquire write_set
		fair_take_or_leave transfer ticket_extend permits_acquire permits_move permits_release_ids
		semaphore_acquire semaphore_add semaphore_set semaphore_undo
		countdown_set countdown_lower counter_delete counter_expire counter_settle`,
	verdict: `renew renew_one rw_renew rw_renew_one read_mark grouped_renew grouped_renew_one permits_renew`,
	repeat: `release release_all keep fair_release fair_release_wake fair_keep fair_leave grouped_release read_release write_release
		permits_release ticket_return`,
	none: `inspect grouped_inspect fair_look counter_read permits_check permits_held permits_lease line_read ` + // they read
		`alert fair_alert wake semaphore_remind line_leave ` + // they wake and order waiters
		`read_sweep read_trim notes_renew fenced_forget ` + // they tidy up
		`force_release fair_force_release grouped_force_release rw_force_release ` + // the manual says so
		`mark_keys ` + // it tests one server
		`settle ` + // what it finds gives no trust, and is released
		`fence_set`, // it runs on the user's own connection
}

func proofOf(script string) proof {
	script = strings.NewReplacer("_in_line", "", "_noted", "").Replace(script)
	for p, names := range proofs {
		if slices.Contains(strings.Fields(names), script) {
			return p
		}
	}
	return 0
}

func TestEachScriptIsListedWithItsProof(t *testing.T) {
	var all []string
	for _, s := range lua.Catalog() {
		require.NotZero(t, proofOf(s.Name), "say in proofs what %s needs", s.Name)
		all = append(all, s.Name)
	}
	for _, names := range proofs {
		require.Subset(t, all, strings.Fields(names))
	}
}

// stepsOn returns a function that is called after each step. It fails if a script of that step has
// had no WAIT behind it, although it needs a proof.
func stepsOn(f *fixture.Fixture) (step func(needs proof)) {
	var mu sync.Mutex
	var open []string
	seen, names := make(map[proof]bool), make(map[string]string)
	for _, s := range lua.Catalog() {
		names[s.SHA1] = s.Name
	}
	f.Relay.OnRequest(func(cmd []string) redistest.Action {
		mu.Lock()
		defer mu.Unlock()
		if cmd[0] == "WAIT" {
			open = nil
		} else if cmd[0] == "EVALSHA" && proofOf(names[cmd[1]]) != none {
			open, seen[proofOf(names[cmd[1]])] = append(open, names[cmd[1]]), true
		}
		return redistest.Pass()
	})
	return func(needs proof) {
		f.Helper()
		time.Sleep(map[proof]time.Duration{verdict: 11 * time.Second, repeat: time.Second}[needs])
		mu.Lock()
		defer mu.Unlock()
		require.True(f, seen[needs], "no such script was sent")
		require.Empty(f, open)
		clear(seen)
	}
}

func TestScriptsOfHoldsGetTheirProof(t *testing.T) {
	kinds := fixture.EveryKind()
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(2))
	}
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				f := fixture.NewReplicated(t)
				lock, step := kind(f.Client, "a"), stepsOn(f)
				outer := f.Take(lock)
				step(commit)
				step(verdict)
				inner := f.TakeAs(outer.Context(), lock, redlatch.WithLease(time.Minute))
				step(commit)
				f.Release(inner)
				step(repeat)
				require.NoError(t, outer.Extend(t.Context(), time.Minute))
				step(commit)
				f.Release(outer)
				step(repeat)
			})
		})
	}
}

func TestScriptsOfTicketsAndCountersGetTheirProof(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		f := fixture.NewReplicated(t)
		ctx, step := t.Context(), stepsOn(f)
		commits := func(_ any, err error) {
			require.NoError(t, err)
			step(commit)
		}
		for _, l := range []redlatch.TicketLocker{rlock.New(f.Client, "a"), semaphore.NewExpirable(f.Client, "b", semaphore.Total(1))} {
			ticket, err := f.Take(l).Detach(ctx, time.Minute)
			commits(ticket, err)
			commits(nil, l.ExtendTicket(ctx, ticket, time.Hour))
			commits(l.Resume(ctx, ticket))
		}
		permits, latch := semaphore.New(f.Client, "c"), countdown.New(f.Client, "d")
		commits(permits.TrySetPermits(ctx, 1))
		commits(nil, permits.TryAcquire(ctx, 1))
		commits(nil, permits.Release(ctx, 1))
		commits(latch.TrySetCount(ctx, 1))
		commits(nil, latch.CountDown(ctx))
	})
}
