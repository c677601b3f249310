//go:build unix

package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// Permits in the forms that Java stores.
const (
	noLease   = "922337203685477"
	javaBytes = "sixteen.bytes.id"
	oldDigits = "00112233445566778899aabbccddeeff" // before Redisson 3.17
)

func TestUnlockFreesOnePermitByTheCommandThatInspectPrints(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t, fixture.Patient)
	exports := semaphore.NewExpirable(c, "exports")
	require.NoError(t, exports.SetPermits(t.Context(), 1))
	live := fixture.Take(t, exports)
	server.Do(t, "ZADD", "{exports}:timeout", noLease, javaBytes, noLease, oldDigits, "9223372036854775807", "a.longer.lease.!")
	stdout, _ := exits(t, 0, on(server, "inspect exports")...)
	require.Regexp(t, "permit +"+oldDigits+"  no lease\n", stdout)
	require.Contains(t, stdout, hex.EncodeToString([]byte(javaBytes))+"  no lease\n")
	require.Contains(t, stdout, semaphore.IDs(live)[0]+"  expires in ")
	commands := regexp.MustCompile(`(?m)^ +redlatch (unlock .*)$`).FindAllStringSubmatch(stdout, -1)
	require.Len(t, commands, 3, "none for the live one")

	for _, command := range commands {
		waiter := fixture.Start(t, exports)
		fixture.Until(t, func() bool { return server.Listeners(t, "redisson_sc:{exports}") > 0 })
		_, stderr := exits(t, cli.ExitUsage, strings.Fields(command[1])...)
		require.Contains(t, stderr, "add --force")
		stdout, _ = exits(t, 0, strings.Fields(command[1]+" --force")...)
		require.Contains(t, stdout, "freed the permit ")
		waiter.Succeeds()
		stdout, _ = exits(t, cli.ExitFailed, strings.Fields(command[1]+" --force --json")...)
		require.Contains(t, stdout, `"freed":false`)
	}
	require.Equal(t, "0", server.Do(t, "GET", "exports").Text())
	require.EqualValues(t, 4, server.Do(t, "ZCARD", "{exports}:timeout").Int())
	require.NoError(t, live.Unlock(t.Context()))

	fixture.Take(t, rlock.New(c, "lock"))
	_, stderr := exits(t, cli.ExitFailed, on(server, "unlock -f --permit "+oldDigits+" lock")...)
	require.Contains(t, stderr, "is a lock")
	for _, id := range []string{"", "12", strings.Repeat("x", 32)} {
		exits(t, cli.ExitUsage, on(server, "unlock -f --permit="+id+" lock")...)
	}
	require.EqualValues(t, 1, server.Do(t, "EXISTS", "lock").Int())
}

func TestDoctorReportsSemaphoresThatAreStuck(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t, fixture.Patient)
	for _, name := range []string{"busy", "leaky"} {
		require.NoError(t, semaphore.NewExpirable(c, name).SetPermits(t.Context(), 1))
		fixture.Take(t, semaphore.NewExpirable(c, name))
	}
	server.Do(t, "ZADD", "{leaky}:timeout", noLease, javaBytes)
	server.Do(t, "SET", "bare", "0")
	for _, name := range []string{"busy", "bare", "unset"} {
		service(t, server, "SUBSCRIBE redisson_sc:{"+name+"}")
	}
	before := server.Snapshot(t)
	stdout, _ := exits(t, cli.ExitFailed, on(server, "doctor --no-trial")...)
	require.Contains(t, stdout, "locks 0, semaphores 4, latches 0")
	require.Regexp(t, `warning .* leaky: Permits without a lease: 1 of 2\..*\n.*\n +redlatch inspect leaky `, stdout)
	require.Regexp(t, `warning .* bare: The semaphore is exhausted`, stdout)
	require.Regexp(t, `ok .* busy: The semaphore is exhausted`, stdout)
	require.Regexp(t, `warning .* unset: .*never set`, stdout)
	require.Equal(t, 1, strings.Count(stdout, "never set"), stdout)
	require.Empty(t, before.Diff(server.Snapshot(t), patience))
}

func TestDoctorRecognisesTheSemaphoreOfJava(t *testing.T) {
	t.Parallel()
	held := func(name, id string) []string {
		return []string{"SET " + name + " 2", "ZADD {" + name + "}:timeout " + noLease + " " + id}
	}
	for name, c := range map[string]struct {
		java  []string
		code  int
		words string
	}{
		"the same":       {held("exports", javaBytes), 0, "the same semaphore"},
		"an old release": {held("exports", oldDigits), 0, "the same semaphore"},
		"a prefix":       {held("shop:exports", javaBytes), cli.ExitFaulty, "Use the prefix shop:"},
		"a database":     {append([]string{"SELECT 3"}, held("exports", javaBytes)...), cli.ExitFaulty, "Use database 3"},
		"a waiter":       {[]string{"SET exports 0", "SUBSCRIBE redisson_sc:{exports}"}, 0, "the same semaphore"},
		"a bare number":  {[]string{"SET exports 2", "SET visits:exports 7"}, cli.ExitFailed, "Redis does not record who uses it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			service(t, server, c.java...)
			require.Contains(t, compared(t, c.code, "--redis", server.URL(), "--lock", "exports"), c.words)
		})
	}
	server, c := fixture.StartServer(t)
	service(t, server, "SET exports 3")
	fixture.Take(t, semaphore.NewExpirable(c, "exports").Permits(3))
	require.Contains(t, compared(t, cli.ExitFailed, "--redis", server.URL(), "--lock", "exports"), "says nothing about Java")
}

// watching starts watch. next requires the next event, apart from messages and renewals.
func watching(t *testing.T, server *redistest.Server, name string) (next func(want string)) {
	t.Helper()
	c := launch(t, on(server, "watch --json --every 10ms "+name)...)
	return func(want string) {
		t.Helper()
		for {
			var e struct {
				Event string
				Value *int
			}
			require.NoError(t, json.Unmarshal([]byte(c.line()), &e))
			if e.Value != nil {
				e.Event += " " + strconv.Itoa(*e.Value)
			}
			if !slices.Contains([]string{"message", "renewed"}, e.Event) {
				require.Equal(t, want, e.Event)
				return
			}
		}
	}
}

func TestWatchShowsAHandOverByATicketAsThat(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	ctx, lock, exports := t.Context(), rlock.New(c, "order"), semaphore.NewExpirable(c, "exports")
	hold := fixture.Take(t, lock)
	next := watching(t, server, "order")
	next("held")
	ticket, err := hold.Detach(ctx, time.Hour)
	require.NoError(t, err)
	next("detached")
	hold, err = lock.Resume(ctx, ticket)
	require.NoError(t, err)
	next("resumed")
	fixture.Release(t, hold)
	next("released")

	require.NoError(t, exports.SetPermits(ctx, 3))
	ticket, err = fixture.Take(t, exports).Detach(ctx, time.Hour)
	require.NoError(t, err)
	next = watching(t, server, "exports")
	next("total 3")
	next("held")
	hold, err = exports.Resume(ctx, ticket)
	require.NoError(t, err)
	next("resumed")
	fixture.Take(t, exports)
	next("acquired")
	fixture.Release(t, hold)
	next("released")
}

func TestWatchFollowsALatchUntilItOpens(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	latch := countdown.New(c, "loaded")
	_, err := latch.TrySetCount(t.Context(), 2)
	require.NoError(t, err)
	next := watching(t, server, "loaded")
	next("value 2")
	waiter := fixture.Go(t, func() error { return latch.Wait(context.WithoutCancel(t.Context())) })
	next("waiting 1")
	require.NoError(t, latch.CountDown(t.Context()))
	next("value 1")
	require.NoError(t, latch.CountDown(t.Context()))
	next("opened")
	require.NoError(t, waiter.Ends())
}

func TestInspectPointsFromACompanionOrAnUnmappedNameToTheKey(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "shop:exports", "0")
	server.Do(t, "ZADD", "{shop:exports}:timeout", noLease, javaBytes)
	file := write(t, "redisson.yaml", "singleServerConfig:\n  address: "+server.URL()+
		"\nnameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}\n")
	for line, points := range map[string]int{
		"inspect {shop:exports}:timeout": 1, "inspect exports": 1, "unlock -f exports": 1, "unlock -f --permit " + oldDigits + " exports": 1,
		"inspect shop:exports": 0,
	} {
		_, stdout, _ := here(t, strings.Fields(line+" --config "+file)...)
		require.Equal(t, points, strings.Count(stdout, "redlatch inspect shop:exports --config"), "%s: %s", line, stdout)
	}
}

func TestLookingAtAHugeSemaphoreReadsOnlyAPartAndChangesNothing(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t, func(c *config.Config) { c.LockWatchdogTimeout = time.Hour })
	exports := semaphore.NewExpirable(c, "exports")
	require.NoError(t, exports.SetPermits(t.Context(), 1000))
	inner := semaphore.IDs(fixture.Take(t, exports.Permits(1000), redlatch.WithLease(time.Hour)))[500]
	server.Do(t, "ZADD", "{exports}:timeout", noLease, javaBytes, "1", "whose lease.over")
	before, monitor := server.Snapshot(t), server.Monitor(t)
	stdout, _ := exits(t, 0, on(server, "inspect exports")...)
	require.Regexp(t, `1001 of 1002\n +permit +\w+  no lease\n(?s:.*) and 901 more\n`, stdout)
	for _, line := range []string{"ls", "top --for 1ms", "watch --for 1ms exports", "doctor --no-trial", "doctor --for 1ms --lock exports"} {
		here(t, on(server, line)...)
	}
	for _, command := range monitor.Commands(t) {
		require.NotRegexp(t, `(?i)zrange\S* \S+ "?0"? "?-1\b`, fmt.Sprint(command))
	}
	require.Empty(t, before.Diff(server.Snapshot(t), patience))
	exits(t, 0, on(server, "unlock -f exports --permit "+strings.ToUpper(inner))...)
}
