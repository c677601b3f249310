//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/top"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// repeat runs Lua for each i from first to last. There, owner is a Java thread with the id i, and
// hold(key) gives that owner a plain lock for an hour.
func repeat(t *testing.T, server *redistest.Server, first, last int, lua string) {
	t.Helper()
	server.Do(t, "EVAL", `for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
		local owner = '8743c9c0-0795-4907-87fd-6c719a6b4586:' .. i
		local function hold(key) redis.call('hset', key, owner, 1); redis.call('pexpire', key, 3600000) end
		`+lua+`
	end`, "0", strconv.Itoa(first), strconv.Itoa(last))
}

// says runs a command that must succeed.
func says(t *testing.T, server *redistest.Server, args ...string) (stdout, stderr string) {
	t.Helper()
	code, stdout, stderr := here(t, append(args, "--redis", server.URL())...)
	require.Zero(t, code, stdout+stderr)
	return stdout, stderr
}

func groupedValues(n int) (values []string) {
	for i := range n {
		values = append(values, strconv.Itoa(i))
	}
	return values
}

func TestLargeGroupedLockIsALockWithATrueCountOrALowerBound(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	for name, values := range map[string]int{"few": 7, "many": 900, "huge:1": 3000, "huge:2": 4000, "huge:3": 5000} {
		fixture.Take(t, grouped.New(c, name, groupedValues(values)...), redlatch.WithLease(time.Hour))
	}
	repeat(t, server, 1, 5000, `redis.call('hset', 'data', string.format('%022d', i), owner)`)
	table, _ := says(t, server, "ls")
	require.Regexp(t, `\nfew +grouped +\S+ +7 `, table)
	require.Regexp(t, `\nmany +grouped +\S+ and maybe more +\d+\+ `, table)
	require.Equal(t, 3, strings.Count(table, "\nhuge:"))
	require.NotContains(t, table, "data")

	for name, want := range map[string]string{"many": `900 values, `, "huge:3": `\d+ values or more, .*\n(.*held for .*\n)?.*and maybe more`} {
		details, _ := says(t, server, "inspect", name)
		require.Regexp(t, want, details)
		details, _ = says(t, server, "inspect", "--json", name)
		require.Equal(t, name != "many", strings.Contains(details, `"partial": true`), name)
	}
	freed, _ := says(t, server, "unlock", "--force", "huge:1")
	require.Contains(t, freed, ", maybe more")
	freed, _ = says(t, server, "unlock", "--force", "--json", "huge:2")
	require.Contains(t, freed, `"owners":1,"partial":true`)
	require.Zero(t, server.Do(t, "EXISTS", "huge:1", "huge:2").Int())
}

func TestLockWhoseFirstPageIsEmptyIsALock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("rdb-key-save-delay", "100000000"))
	repeat(t, server, 1, 70_000, `hold('catalog'); redis.call('hset', 'catalog', 'mode', 'read')`)
	server.Do(t, "BGSAVE") // Redis does not shrink a table meanwhile
	repeat(t, server, 3, 70_000, `redis.call('hdel', 'catalog', owner)`)
	defer server.Do(t, "FLUSHALL") // ends the child process
	require.Len(t, examine(t, 0, "--redis", server.URL(), "catalog").Holders, 2)
	require.Equal(t, 2, list(t, "--redis", server.URL())["catalog"].Owners)
}

// eventsUntil counts the events of watch --json, up to the given number.
func (c *tool) eventsUntil(what locks.What, value int64) map[locks.What]int {
	c.t.Helper()
	for counts := make(map[locks.What]int); ; {
		var e struct {
			Event locks.What
			Value int64
		}
		require.NoError(c.t, json.Unmarshal([]byte(c.line()), &e))
		counts[e.Event]++
		if e.Event == what && e.Value == value {
			return counts
		}
	}
}

func TestManyReadersAreCountedAndNoReleaseIsInvented(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	const enter = `hold('catalog'); redis.call('hset', 'catalog', 'mode', 'read')`
	repeat(t, server, 1, 600, enter)
	w := launch(t, "watch", "--json", "--every", "20ms", "--redis", server.URL(), "catalog")
	survey := launch(t, "top", "--json", "--every", "100ms", "--redis", server.URL())
	w.eventsUntil(locks.Owners, 600)
	survey.lineWith(`"owners":600`)
	repeat(t, server, 601, 1500, enter)
	events := w.eventsUntil(locks.Owners, 1500)
	require.Equal(t, map[locks.What]int{locks.Owners: 1}, events)
	require.Contains(t, survey.lineWith(`"owners":1500`), `"rate":0}`)

	details, _ := says(t, server, "inspect", "catalog")
	shown := strings.Count(details, "1 hold")
	require.Contains(t, details, fmt.Sprintf("and %d more\n", 1500-shown))
	require.Contains(t, details, "and more: one for each read hold")
	server.Do(t, "DEL", "catalog")
	require.GreaterOrEqual(t, w.eventsUntil(locks.Owners, 0)[locks.Released], 99, "the 100 fields that it has read can include mode")
}

func TestWatchCountsALongQueue(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	repeat(t, server, 1, 150, `redis.call('rpush', 'redisson_lock_queue:{fair}', owner)`)
	w := launch(t, "watch", "--json", "--every", "20ms", "--redis", server.URL(), "fair")
	w.eventsUntil(locks.Queue, 150)
	server.Do(t, "LTRIM", "redisson_lock_queue:{fair}", "10", "-1")
	require.Equal(t, map[locks.What]int{locks.Queue: 1}, w.eventsUntil(locks.Queue, 140), "nobody has joined")
	w.signal(syscall.SIGINT)
	require.Equal(t, 130, w.ends())
}

// subscribe subscribes to channels until the test ends.
func subscribe(t *testing.T, server *redistest.Server, channels []string) {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{server.Addr()}, DisableCache: true, ForceSingleClient: true})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.NoError(t, c.Do(t.Context(), c.B().Subscribe().Channel(channels...).Build()).Error())
}

func TestTopFindsTheLocksWithWaitersAmongMany(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	repeat(t, server, 1, 10_000, `hold('order:' .. i)`)
	repeat(t, server, 1, 5, `hold('waited:fair:' .. i); redis.call('rpush', 'redisson_lock_queue:{waited:fair:' .. i .. '}', owner)`)
	for i := range 5 {
		name := fmt.Sprint("waited:", i)
		for _, lock := range []redlatch.Locker{rlock.New(c, name), rlock.New(c, "{"+name+":tag}"), rwlock.New(c, name+":rw").Write()} {
			fixture.Take(t, lock, redlatch.WithLease(time.Hour))
		}
		subscribe(t, server, []string{"redisson_lock__channel:{" + name + "}", "redisson_lock__channel:{" + name + ":tag}", "redisson_rwlock:{" + name + ":rw}"})
	}
	check := func() (stderr string) {
		stdout, stderr := says(t, server, "top", "--for", "1ms")
		require.Equal(t, 20, strings.Count(stdout, "waited:"))
		require.Equal(t, top.MaxLocks-20, strings.Count(stdout, "order:"))
		require.Contains(t, stderr, top.TooManyLocks)
		return stderr
	}
	require.NotContains(t, check(), "channels")
	subscribe(t, server, groupedValues(10_001))
	require.Contains(t, check(), "semaphores and latches may be missing")
}

func TestSearchSaysWhichWaitListsItHasNotRead(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	repeat(t, server, 1, 130, `hold('order:' .. i)`)
	var channels []string
	for i := range 130 {
		channels = append(channels, fmt.Sprintf("redisson_lock__channel:{order:%d}", i+1))
	}
	subscribe(t, server, channels)
	subscribe(t, server, []string{"redisson_lock__channel:{order:99}"}) // the last by name
	rows, _ := says(t, server, "ls", "--json")
	require.Equal(t, 30, strings.Count(rows, `"lineUnread":true`))
	require.NotRegexp(t, `"order:99".*lineUnread`, rows)
}

func TestMarksOfJobsAreCountedUnlessTheyAreAskedFor(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	ranOnce(t, periodic.New(c, "report", periodic.Every(time.Hour), periodic.WithMaxDelay(time.Hour)))
	marks := len(list(t, "--redis", server.URL(), "report:*")) + 1200
	require.Greater(t, marks, 1200)
	// Java has set these marks: 600 for each of two due times.
	minute := time.Now().UTC().Truncate(time.Minute)
	for _, due := range []time.Time{minute.Add(-time.Minute), minute} {
		name := "billing:" + due.Add(500*time.Millisecond).Format(time.RFC3339Nano)
		repeat(t, server, 1, 600, fmt.Sprintf(`hold('%s:' .. i); redis.call('pexpireat', '%[1]s:' .. i, %d)`, name, due.Add(11*time.Minute).UnixMilli()))
	}
	// These only look like marks: by a watchdog's TTL, by a time to come, without an end, and held
	// with a long lease.
	names := []string{
		"slot:2020-01-01T00:00:00Z", "slot:2999-01-01T00:00:00Z", "billing:2020-01-02T00:00:00Z", "order:1",
		"room:" + minute.Format(time.RFC3339), "room:" + minute.Add(-time.Hour).Format(time.RFC3339),
	}
	fixture.Take(t, rlock.New(c, names[0]))
	for _, name := range names[1:] {
		fixture.Take(t, rlock.New(c, name), redlatch.WithLease(time.Until(minute.Add(time.Hour))))
	}
	server.Do(t, "PERSIST", names[2])

	for _, command := range [][]string{{"ls"}, {"top", "--for", "1ms"}} {
		stdout, stderr := says(t, server, command...)
		for _, name := range names {
			require.Contains(t, stdout, "\n"+name+" ")
		}
		require.NotRegexp(t, `report:|\.5Z`, stdout)
		// The long leases look like the marks of an earlier release, which get a warning.
		require.Regexp(t, fmt.Sprintf(`^(redlatch: .* from an earlier release; .*\n)?`+
			`redlatch: job marks omitted: %d; a pattern such as '\*' lists them\n$`, marks), stderr)
		stdout, stderr = says(t, server, append(command, "report*")...)
		require.Contains(t, stdout, "\nreport:2")
		require.Empty(t, stderr)
		stdout, _ = says(t, server, append(command, "--json")...)
		require.Contains(t, stdout, ".5Z")
		require.Contains(t, stdout, `"order:1"`, "the limit cuts off marks first")
	}
	require.Len(t, list(t, "--redis", server.URL(), "--limit", "0"), marks+len(names))
	_, report, _ := here(t, "doctor", "--no-trial", "--redis", server.URL())
	require.Contains(t, report, fmt.Sprintf("Job marks, which are not counted as locks: %d.", marks))
}

func TestDoctorSaysHowManyLocksAndSemaphoresItLeavesOut(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	repeat(t, server, 1, 103, `hold('stuck:' .. i); redis.call('persist', 'stuck:' .. i)`)
	repeat(t, server, 1, 11, `redis.call('rpush', 'redisson_lock_queue:{fair:' .. i .. '}', owner)`)
	repeat(t, server, 1, 107, `redis.call('set', 'pool:' .. i, 1); redis.call('zadd', '{pool:' .. i .. '}:timeout', -1, '0123456789abcdef')`)
	repeat(t, server, 1, 17, `hold('order:' .. i)`)
	code, report, _ := here(t, "doctor", "--no-trial", "--json", "--redis", server.URL())
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, report, "locks 131, semaphores 107, latches 0.")
	require.Equal(t, 100, strings.Count(report, "The key has no TTL"))
	require.Contains(t, report, "that were not checked: 14.")
	require.Equal(t, 100, strings.Count(report, "Permits without a lease: 1 of 2."))
	require.Regexp(t, `"warning".*or have permits without a lease: 7\.`, report)
}

// A million keys must take less than a minute at 20 ms, which allows 3000 round trips.
func TestLsTakesLargerStepsOnASlowRoute(t *testing.T) {
	t.Parallel()
	const keys = 24_000
	server := redistest.Start(t)
	repeat(t, server, 1, keys, `redis.call('set', 'cache:' .. i, 1)`)
	relay := redistest.NewRelay(t, server)
	relay.RoundTrip(20 * time.Millisecond)
	var mu sync.Mutex
	var counts []int
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "SCAN" && slices.Contains(cmd, "hash") {
			count, _ := strconv.Atoi(cmd[slices.Index(cmd, "COUNT")+1])
			mu.Lock()
			defer mu.Unlock()
			counts = append(counts, count)
		}
		return redistest.Pass()
	})
	list(t, "--redis", relay.URL())
	mu.Lock()
	defer mu.Unlock()
	require.Less(t, len(counts)*(1_000_000/keys), 1500)
	require.LessOrEqual(t, slices.Max(counts), 1000, "a larger step blocks the server for too long")
}

// ranOnce runs a job until its work was called.
func ranOnce(t *testing.T, job *periodic.Job) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	require.ErrorIs(t, job.Run(ctx, func(context.Context) error { stop(); return nil }), context.Canceled)
}
