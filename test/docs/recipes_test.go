package docs_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// Each recipe in Go that writes data or ends a process has a copy that a test runs. A copy in an
// existing test program costs no further build.
func TestRecipesAreTheCodeThatTestsRun(t *testing.T) {
	t.Parallel()
	const copies = "test/docs/copies_test.go"
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, r := range []struct{ page, word, file string }{ // the empty word selects all blocks
		{"connecting", "tls.Config", "test/docs/tls_test.go"},
		{"fencing", "", "test/thirdparty/databases/manual_test.go"},
		{"getting-started", "hold.Unlock", copies},
		{"layers", "", "test/thirdparty/databases/layers_test.go"},
		{"migration-go", "Unlock(ctx context.Context", copies},
		{"operations", "tls.Config", "test/open/tls_test.go"},
		{"recipes", "gocron.", "adapters/gocron/recipe_test.go"},
		{"recipes", "WithNote", copies},
		{"recipes", "billing_leader", "observe/prometheus/leader_test.go"},
		{"recipes", "last_success", "observe/prometheus/job_test.go"},
		{"recipes", "cron.ParseStandard", "test/thirdparty/cron/cron_test.go"},
		{"recipes", "type Token ", "test/docs/token_test.go"},
		{"semaphores", "TrySet", copies},
		{"tickets", "Detach", copies},
		{"transactions", "", "test/thirdparty/databases/manual_test.go"},
	} {
		tested := words(readDocument(t, r.file).text)
		for _, code := range recipes(t, r.page, "go", r.word) {
			if _, body := cutImports(code); !strings.Contains(tested, words(body)) {
				t.Errorf("%s lacks this code of docs/%s.md:\n%s", r.file, r.page, code)
			}
		}
	}
}

// recipes returns the blocks of a page that have the word. There must be at least one block.
func recipes(t *testing.T, page, language, word string) (found []string) {
	t.Helper()
	for _, b := range readDocument(t, "docs/"+page+".md").blocks(language) {
		if strings.Contains(b.code, word) {
			found = append(found, b.code)
		}
	}
	require.NotEmpty(t, found, "docs/%s.md has no block with %q", page, word)
	return found
}

var errJob = errors.New("the job has failed")

func succeeds(context.Context) error { return nil }
func fails(context.Context) error    { return errJob }

// overruns works until it is stopped, and then needs a moment to clean up.
func overruns(ctx context.Context) error {
	<-ctx.Done()
	time.Sleep(500 * time.Millisecond)
	return ctx.Err()
}

// eachJob runs a test on the virtual clock for each way in which a job ends. ctx has a deadline,
// and want is the job's result.
func eachJob(t *testing.T, test func(ctx context.Context, t *testing.T, job task, want error)) {
	for name, c := range map[string]struct {
		job  task
		want error
	}{"success": {succeeds, nil}, "failure": {fails, errJob}, "deadline": {overruns, context.DeadlineExceeded}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(within(t, time.Second), t, c.job, c.want) })
		})
	}
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

func TestRecipe_OnlyAPackedOrderIsShipped(t *testing.T) {
	eachJob(t, func(ctx context.Context, t *testing.T, job task, want error) {
		client, shipped := redlatchtest.New(t).Client(), false
		require.ErrorIs(t, packAndShip(ctx, client, job, func(context.Context, string) error {
			shipped = true
			return nil
		}), want)
		require.Equal(t, want == nil, shipped)
		fixture.IsFree(t, rlock.New(client, "lock:order:1001"))
	})
}

func TestRecipe_LeaderResignsWhenItsJobEnds(t *testing.T) {
	eachJob(t, func(ctx context.Context, t *testing.T, job task, want error) {
		client := redlatchtest.New(t).Client()
		require.ErrorIs(t, lead(ctx, client, job), want)
		fixture.IsFree(t, rlock.New(client, "lock:billing:leader"))
	})
}

func TestRecipe_ProducerKeepsOnlyTheLockOfASentTicket(t *testing.T) {
	eachJob(t, func(ctx context.Context, t *testing.T, job task, want error) {
		client = redlatchtest.New(t).Client()
		require.ErrorIs(t, produce(ctx, "1", func(_, _ string) error { return job(ctx) }), want)
		locked, err := rlock.New(client, "lock:order:1").IsLocked(t.Context())
		require.NoError(t, err)
		require.Equal(t, want == nil, locked)
	})
}

func TestRecipe_ProducerWhoseCallerLeavesFreesTheLockAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client = server.Client()
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		require.ErrorIs(t, produce(ctx, "1", func(_, _ string) error {
			server.Down()
			time.AfterFunc(200*time.Millisecond, server.Up)
			leave()
			return ctx.Err()
		}), context.Canceled)
		time.Sleep(time.Second)
		fixture.IsFree(t, rlock.New(client, "lock:order:1"))
	})
}

func TestRecipe_WorkerSpendsItsTicketWhenTheJobBegins(t *testing.T) {
	eachJob(t, func(ctx context.Context, t *testing.T, job task, want error) {
		client = redlatchtest.New(t).Client()
		ship = func(ctx context.Context, _ string) error { return job(ctx) }
		var ticket string
		require.NoError(t, produce(ctx, "1", func(_, sent string) error { ticket = sent; return nil }))
		require.ErrorIs(t, work(within(t, 0), "1", ticket), redlatch.ErrNotStarted)
		require.ErrorIs(t, work(ctx, "1", ticket), want)
		fixture.IsFree(t, rlock.New(client, "lock:order:1"))
		require.ErrorIs(t, work(t.Context(), "1", ticket), redlatch.ErrTicketSpent)
	})
}

func TestRecipe_FailedBookingTakesNoSeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		seats := semaphore.New(client, "lock:seats")
		require.NoError(t, bookAndCancel(t.Context(), client))
		require.NoError(t, seats.Acquire(t.Context(), 100, redlatch.WithWait(0)))
		require.ErrorIs(t, bookAndCancel(t.Context(), client), redlatch.ErrNotAcquired)
		require.ErrorIs(t, bookAndCancel(within(t, time.Second/2), client), context.DeadlineExceeded)
		left, err := seats.AvailablePermits(t.Context())
		require.NoError(t, err)
		require.Zero(t, left)
	})
}

func TestRecipe_LatchOpensWithItsThirdWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		require.ErrorIs(t, loadAndWait(within(t, time.Second), client), context.DeadlineExceeded)
		require.NoError(t, countdown.New(client, "lock:loaded").CountDown(t.Context()))
		require.NoError(t, loadAndWait(within(t, time.Second), client))
	})
}

func TestExampleOfDrainShowsTheTestedStopHook(t *testing.T) {
	t.Parallel()
	_, hook, _ := strings.Cut(readDocument(t, "test/docs/copies_test.go").text, "\nfunc onStop")
	hook, _, found := strings.Cut(hook, "\n}\n")
	require.True(t, found)
	require.Contains(t, readDocument(t, "example_test.go").text, "onStop := func"+strings.ReplaceAll(hook, "\n", "\n\t"))
}

func TestRecipe_StopHookFreesTheLocksOfRunBeforeItsDeadline(t *testing.T) {
	eachJob(t, func(_ context.Context, t *testing.T, job task, want error) {
		server := redlatchtest.New(t)
		client := server.Client()
		leading, stopLeader := context.WithCancel(t.Context())
		defer stopLeader()
		go func() { _ = lead(leading, client, overruns) }()
		go func() {
			_ = redlatch.Run(t.Context(), rlock.New(client, "lock:order:1"), func(ctx context.Context) error {
				time.Sleep(2 * time.Second)
				return job(ctx)
			})
		}()
		time.Sleep(time.Second)
		require.Subset(t, server.Keys(), []string{"lock:billing:leader", "lock:order:1"})

		hook := within(t, 15*time.Second)
		if errors.Is(want, errJob) {
			want = nil // only work that does not end fails the hook
		}
		require.ErrorIs(t, onStop(hook, client, stopLeader), want)
		require.NoError(t, hook.Err(), "the framework has ended the process by now")
		require.Empty(t, fixture.Locks(server.Keys()))
	})
}
