package locks

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestOnlyMarksOfJobsCountAsMarks(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 5, 18, 22, 20, 0, time.UTC)
	java, live, ticket, keeper := int64(47), ownership.NewThread(), ownership.NewTicketThreadID(), ownership.NewMinHoldThreadID()
	type lock struct {
		due, expires string
		thread       int64
	}
	for name, c := range map[string]struct {
		marks int
		locks []lock
	}{
		"an hourly job":                {1, []lock{{"18:00:00", "19:10:01", keeper}}},
		"a job of 25 s":                {2, []lock{{"18:21:40", "18:32:05", keeper}, {"18:22:05", "18:32:30", keeper}}},
		"a job of Java":                {2, []lock{{"18:15:00", "18:30:00", java}, {"18:20:00", "18:35:00", java}}},
		"a ticket beside a mark":       {1, []lock{{"17:20:00", "18:30:00", keeper}, {"18:20:00", "19:30:00", ticket}}},
		"a lease in Go":                {0, []lock{{"18:00:00", "19:10:00", live}}},
		"a lease in Java":              {0, []lock{{"18:00:00", "19:10:00", java}}},
		"a short minimum hold":         {0, []lock{{"18:20:00", "18:25:00", keeper}}},
		"a long minimum hold":          {0, []lock{{"18:00:00", "19:22:17", keeper}}},
		"a lease of an hour by minute": {0, []lock{{"18:20:00", "19:20:00", live}, {"18:21:00", "19:21:00", live}}},
		"a lease of 10 min by second":  {0, []lock{{"18:22:00", "18:32:00", java}, {"18:22:01", "18:32:01", java}}},
	} {
		candidates := make(map[string]markCandidate)
		for _, l := range c.locks {
			expires, err := time.Parse(time.DateTime, "2027-01-05 "+l.expires)
			require.NoError(t, err)
			holder := Holder{Owner: fmt.Sprint("id:", l.thread), Ticket: l.thread == ticket}
			found := Lock{Name: "a:2027-01-05T" + l.due + "Z", Kind: Plain, TTL: Millis(expires.Sub(now)), Holders: []Holder{holder}}
			found.readAt = now
			if maybe, ok := asCandidate(found); ok {
				candidates[found.Name] = maybe
			}
		}
		marks, _ := confirmMarks(candidates)
		require.Len(t, marks, c.marks, name)
	}
}

// Release 5575b3d5 gives its marks ordinary fresh owners.
func TestLockThatMayBeAnOldMarkIsListedWithAWarning(t *testing.T) {
	t.Parallel()
	server, _, servers := openRelayed(t)
	for name, c := range map[string]struct {
		thread  int64
		expires time.Duration
		warns   bool
	}{
		"a daily job":     {ownership.NewThread(), 24*time.Hour + markSurplus, true},
		"an odd lease":    {ownership.NewThread(), 24*time.Hour + 17*time.Second, false},
		"a lease of Java": {47, 24*time.Hour + markSurplus, false},
	} {
		due := time.Now().UTC().Truncate(time.Hour)
		key := "job:" + due.Format(time.RFC3339)
		server.Do(t, "FLUSHALL")
		server.Do(t, "HSET", key, fmt.Sprint(someClient, ":", c.thread), "1")
		server.Do(t, "EXPIREAT", key, strconv.FormatInt(due.Add(c.expires).Unix(), 10))
		found, err := servers.Find(t.Context(), Search{CountMarks: true})
		require.NoError(t, err)
		require.Len(t, found.Locks, 1)
		require.Equal(t, c.warns, found.OldMarks, name)
	}
}

// findMarks searches a server that has two marks of a Java job. decide stands for the network.
func findMarks(t *testing.T, decide func(cmd []string) redistest.Action) Found {
	t.Helper()
	server := redistest.Start(t)
	minute := time.Now().UTC().Truncate(time.Minute)
	for _, due := range []time.Time{minute.Add(-time.Minute), minute} {
		name := "billing:" + due.Format(time.RFC3339)
		server.Do(t, "HSET", name, "8743c9c0-0795-4907-87fd-6c719a6b4586:47", "1")
		server.Do(t, "EXPIREAT", name, strconv.FormatInt(due.Add(time.Minute+markSurplus).Unix(), 10))
	}
	relay := redistest.NewRelay(t, server)
	servers, err := Open(t.Context(), redistest.Unhurried(config.Config{Servers: config.Single(relay.URL())}), "")
	require.NoError(t, err)
	defer servers.Close()
	relay.OnRequest(decide)
	found, err := servers.Find(t.Context(), Search{CountMarks: true})
	require.NoError(t, err)
	return found
}

func TestLateRepliesTurnNoMarkIntoALock(t *testing.T) {
	t.Parallel()
	found := findMarks(t, func(cmd []string) redistest.Action {
		if cmd[0] != "PTTL" {
			return redistest.Pass()
		}
		late := make(chan struct{})
		time.AfterFunc(expiryTolerance+time.Second/2, func() { close(late) })
		return redistest.HoldReply(late)
	})
	require.Empty(t, found.Locks)
	require.Equal(t, 2, found.Marks)
}

func TestMarksAreListedAsLocksIfTheServerHidesItsTime(t *testing.T) {
	t.Parallel()
	found := findMarks(t, func(cmd []string) redistest.Action {
		if cmd[0] != "TIME" {
			return redistest.Pass()
		}
		return redistest.AnswerError("NOPERM User locks has no permissions to run the 'time' command")
	})
	require.Len(t, found.Locks, 2)
	require.Zero(t, found.Marks)
}
