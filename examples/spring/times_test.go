package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// On 4 April 2027, Lord Howe Island goes from 02:00+11:00 back to 01:30+10:30. Spring then answers
// 01:00 if it is asked for the next full hour between 01:00 and 01:29.
const lordHowe = "Australia/Lord_Howe"

func (s sides) dueTimes(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		name, line, zone, now, due string
		untilNext                  time.Duration
	}{
		{"on time", "0 30 3 * * *", "Asia/Shanghai", "2027-01-05T03:30:00+08:00", "2027-01-04T19:30:00Z", day},
		{"an early timer", "0 30 3 * * *", "Asia/Shanghai", "2027-01-05T03:29:59.6+08:00", "2027-01-04T19:30:00Z", day + 400*time.Millisecond},
		{"a second before", "0 30 3 * * *", "Asia/Shanghai", "2027-01-05T03:29:59+08:00", "2027-01-03T19:30:00Z", time.Second},
		{"hours late", "0 30 3 * * *", "Asia/Shanghai", "2027-01-05T09:30:00+08:00", "2027-01-04T19:30:00Z", 18 * time.Hour},
		{"each second", "* * * * * *", "UTC", "2027-01-05T09:30:07.2Z", "2027-01-05T09:30:07Z", 800 * time.Millisecond},
		{"after a dense hour", "* * 3 * * *", "UTC", "2027-01-05T23:00:00Z", "2027-01-05T03:59:59Z", 4 * time.Hour},
		{"a skipped time", "0 30 2 * * *", "Europe/Berlin", "2027-03-28T03:30:00+02:00", "2027-03-27T01:30:00Z", 23 * time.Hour},
		{"a repeated time", "0 30 2 * * *", "Europe/Berlin", "2027-10-31T02:30:00+02:00", "2027-10-31T00:30:00Z", time.Hour},
		{"a repeated time again", "0 30 2 * * *", "Europe/Berlin", "2027-10-31T02:30:00+01:00", "2027-10-31T01:30:00Z", day},
		{"Spring stalls", "0 0 * * * *", lordHowe, "2027-04-04T01:00:00+11:00", "2027-04-03T14:00:00Z", 90 * time.Minute},
		{"late in the stall", "0 0 * * * *", lordHowe, "2027-04-04T01:45:00+10:30", "2027-04-03T14:00:00Z", 15 * time.Minute},
		{"behind the stall", "0 0 1,2 * * *", lordHowe, "2027-04-04T03:10:00+10:30", "2027-04-03T15:30:00Z", 21*time.Hour + 50*time.Minute},
		{"29 February", "0 0 0 29 2 *", "UTC", "2028-02-29T00:00:00Z", "2028-02-29T00:00:00Z", (4*365 + 1) * day},
		{"29 February 8 years ago", "0 0 0 29 2 *", "UTC", "2104-02-28T00:00:00Z", "2096-02-29T00:00:00Z", day},
	} {
		t.Run(c.name, func(t *testing.T) {
			began := time.Now()
			require.Equal(t, ran(c.due), s.java.runOnce(t, call{name: t.Name(), line: c.line, zone: c.zone, now: c.now}))
			ttl, life := s.server.TTL(t, t.Name()+":"+c.due), c.untilNext+10*time.Minute
			require.LessOrEqual(t, ttl, life)
			require.Greater(t, ttl, life-time.Since(began)-time.Second)
		})
	}
}

func (s sides) neverDue(t *testing.T) {
	require.Equal(t, skipped, s.java.runOnce(t, call{name: t.Name(), line: "0 0 0 31 2 *", zone: lordHowe}))
	require.Empty(t, s.server.Do(t, "KEYS", t.Name()+"*").Texts())
	fixture.Until(t, func() bool { return s.java.log.Count(t.Name()+" is never due") == 1 }, "the warning")
}

// The mark is then near its end, so its TTL looks like that of a guard. Its owner could enter it.
func (s sides) clockSetBack(t *testing.T) {
	const due = "2027-01-05T09:00:00Z"
	hourly := call{name: t.Name(), line: "0 0 * * * *", zone: "UTC", now: due}
	require.Equal(t, ran(due), s.java.runOnce(t, hourly))
	require.EqualValues(t, 1, s.server.Do(t, "PEXPIRE", t.Name()+":"+due, "50000").Int())
	hourly.now = "2027-01-05T09:59:59Z"
	require.Equal(t, skipped, s.java.runOnce(t, hourly))
}
