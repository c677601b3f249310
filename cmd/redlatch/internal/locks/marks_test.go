package locks

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/ownership"
)

func TestOnlyMarksOfJobsCountAsMarks(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 5, 18, 22, 20, 0, time.UTC)
	java, live, ticket, keeper := int64(47), ownership.NewThread(), ownership.NewTicketThread(), ownership.NewKeeperThread()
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
		candidates := make(map[string]candidate)
		for _, l := range c.locks {
			expires, err := time.Parse(time.DateTime, "2027-01-05 "+l.expires)
			require.NoError(t, err)
			holder := Holder{Owner: fmt.Sprint("id:", l.thread), Ticket: l.thread == ticket}
			found := Lock{Name: "a:2027-01-05T" + l.due + "Z", Kind: Plain, TTL: Millis(expires.Sub(now)), Holders: []Holder{holder}}
			if maybe, ok := asCandidate(found, now); ok {
				candidates[found.Name] = maybe
			}
		}
		marks, _ := confirmMarks(candidates)
		require.Len(t, marks, c.marks, name)
	}
}
