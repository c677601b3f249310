//go:build unix

package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/maplock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestNoMoreJobsRunThanThereArePermits(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	job := with(server, []string{"--permits", "2", "-v"}, child("print"))
	first, second := launch(t, job...), launch(t, job...)
	first.says("job")
	second.says("job")
	_, stderr := exits(t, cli.ExitNotAcquired, on(server, "run -n --permits 2 job -- true")...)
	require.Contains(t, stderr, `a permit of the semaphore "job" was not acquired on the first attempt: others hold 2 of 2 permits`)
	_, stderr = exits(t, cli.ExitUnavailable, on(server, "run -n job -- true")...)
	require.Contains(t, stderr, "add --permits")
	third := launch(t, job...)
	third.notesThat("waiting; others hold 2 of 2 permits")
	require.NoError(t, first.in.Close())
	third.says("job")
	for _, c := range []*tool{first, second, third} {
		_ = c.in.Close()
		require.Zero(t, c.ends())
	}
	require.Equal(t, "2", server.Do(t, "GET", "job").Text())
}

func TestOnlyResizeChangesTheTotalThatOthersHaveSet(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	for target, s := range map[string]*semaphore.Expirable{
		"job":                           semaphore.NewExpirable(c, "job"),
		"--map carts --codec string id": maplock.Of(c, "carts", codec.String, "id").ExpirableSemaphore(),
	} {
		require.NoError(t, s.SetPermits(t.Context(), 5))
		fixture.Take(t, s)
		total := func() int {
			n, err := s.TotalPermits(t.Context())
			require.NoError(t, err)
			return n
		}
		_, stderr := exits(t, cli.ExitUsage, on(server, "run --permits 4 "+target+" -- true")...)
		require.Contains(t, stderr, "has a total of 5, not 4; use --permits 5, or add --resize")
		exits(t, 0, on(server, "run --permits 5 "+target+" -- true")...)
		require.Equal(t, 5, total())
		exits(t, 0, on(server, "run --permits 2 --resize "+target+" -- true")...)
		require.Equal(t, 2, total())
	}
	fixture.Take(t, rlock.New(c, "lock"))
	exits(t, cli.ExitUnavailable, on(server, "run --permits 2 --resize lock -- true")...)
	require.Equal(t, "plain", examine(t, 0, "--redis", server.URL(), "lock").Kind)
}

// withCounters makes a semaphore with 2 of 3 permits out, one with 150 of 200, a plain semaphore
// and a latch with a waiter each, and a bare number.
func withCounters(t *testing.T, c *redlatch.Client) {
	t.Helper()
	for name, permits := range map[string][2]int{"exports": {2, 3}, "{a}:many": {150, 200}} {
		s := semaphore.NewExpirable(c, name)
		require.NoError(t, s.SetPermits(t.Context(), permits[1]))
		fixture.Take(t, s.Permits(permits[0]), redlatch.WithLease(time.Hour))
	}
	stock, loaded := semaphore.New(c, "stock"), countdown.New(c, "loaded")
	require.NoError(t, stock.AddPermits(t.Context(), 1))
	require.NoError(t, semaphore.New(c, "number").AddPermits(t.Context(), 7))
	_, err := loaded.TrySetCount(t.Context(), 4)
	require.NoError(t, err)
	ctx := context.WithoutCancel(t.Context()) // they end with the client
	go func() { _ = stock.Acquire(ctx, 2) }()
	go func() { _ = loaded.Wait(ctx) }()
}

func TestSemaphoresAreShownAsFarAsRedisTellsThem(t *testing.T) {
	t.Parallel()
	single, nodes := redistest.Start(t), redistest.StartCluster(t, redistest.WithReplicas(0))
	single.Do(t, "ZADD", "{number}:timeout", "1", "no permit")
	for flags, servers := range map[string]config.Servers{
		"--redis " + single.URL():                                   config.Single(single.URL()),
		"--cluster --redis " + strings.Join(nodes.Addresses(), ","): nodes.Servers(),
	} {
		line := func(text string) []string { return strings.Fields(text + " " + flags) }
		withCounters(t, fixture.Client(t, config.Config{Servers: servers}, nil))
		fixture.Until(t, func() bool { return len(list(t, line("")...)) == 4 })
		found := list(t, line("")...)
		for name, want := range map[string]struct {
			kind    string
			counter locks.Counter
			code    int
		}{
			"exports": {"permits", locks.Counter{Value: 1, Held: 2}, 0}, "{a}:many": {"permits", locks.Counter{Value: 50, Held: 150}, 0},
			"stock": {"semaphore", locks.Counter{Value: 1}, cli.ExitFailed}, "loaded": {"latch", locks.Counter{Value: 4}, cli.ExitFailed},
		} {
			_, stderr := exits(t, cli.ExitFailed, line("unlock --force "+name)...)
			require.Contains(t, stderr, "not a lock; nothing was changed")
			exits(t, cli.ExitFailed, line("unlock --force "+config.Suffixed(name, "timeout"))...)
			for _, l := range []shown{found[name], examine(t, want.code, line(name)...)} {
				require.Equal(t, want.kind, l.Kind, name)
				require.Equal(t, &want.counter, l.Counter, name)
			}
		}
		require.Len(t, list(t, line("ex*")...), 1)
		stdout, _ := exits(t, cli.ExitFailed, line("inspect number")...)
		require.Contains(t, stdout, "the number 7. It may be a semaphore's available permits")
		top := launch(t, line("top --every 100ms")...)
		for range 2 { // the second refresh reads only the known locks
			require.Regexp(t, "^exports +permits +2 of 3 ", top.lineWith("exports"))
		}
	}
}

func TestInspectShowsTheWaitersOfASemaphoreThatIsNotSet(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t, fixture.Patient)
	fixture.Start(t, semaphore.NewExpirable(c, "exports"))
	fixture.Until(t, func() bool { return server.Listeners(t, "redisson_sc:{exports}") > 0 }, "nobody listens")
	stdout, _ := exits(t, 1, on(server, "inspect exports")...)
	require.Contains(t, stdout, "never set")
	require.NotRegexp(t, "nobody (waits|is waiting)", stdout)
}

func TestPermitWhoseLeaseIsOverIsShownAsFree(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "job", "0")
	server.Do(t, "ZADD", "{job}:timeout", "1", "of a dead holder", "922337203685477", "without a lease!")
	l := examine(t, 0, "--redis", server.URL(), "job")
	require.Equal(t, &locks.Counter{Value: 1, Held: 1, Unleased: 1}, l.Counter)
	require.EqualValues(t, -1, l.TTLMs)
}

func TestUserWithoutTheCommandsOfSemaphoresSeesLocksAndIsNotAtFault(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	withCounters(t, c)
	fixture.Take(t, rlock.New(c, "lock"))
	server.Do(t, strings.Fields("ACL SETUSER tool on >word ~* &* +@all -incrby -persist -zcard -zcount")...)
	login := []string{"--redis", "redis://tool:word@" + server.Addr()}
	found := list(t, login...)
	require.Equal(t, "plain", found["lock"].Kind)
	require.Equal(t, &locks.Counter{Value: 1, Held: 2}, found["exports"].Counter)
	require.Equal(t, &locks.Counter{Value: 50, Held: 100, Partial: true}, found["{a}:many"].Counter)
	_, stdout, _ := here(t, append([]string{"doctor", "--no-trial"}, login...)...)
	require.Contains(t, stdout, "is allowed to run all required commands")
	require.Contains(t, stdout, "Held or waited for: locks 1, ")

	server.Do(t, "ACL", "SETUSER", "tool", "resetkeys", "~lock", "~exports", "~redisson_*")
	require.Equal(t, "plain", list(t, login...)["lock"].Kind)
	stdout, _ = exits(t, cli.ExitFailed, append([]string{"inspect", "exports"}, login...)...)
	require.Contains(t, stdout, "not allowed to read the key that would tell them apart")
}

func TestPermitWhoseLeaseHasOverflowedInJavaIsShownAsHeld(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "job", "0")
	server.Do(t, "ZADD", "{job}:timeout", "-9223370000000000000", javaBytes)
	require.Equal(t, &locks.Counter{Held: 1, Unleased: 1}, examine(t, 0, "--redis", server.URL(), "job").Counter)
}
