package waitlist_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/waitlist"
)

func TestGroupWaiterPollsOnlyWhileItIsDistantFirstAndOvertaken(t *testing.T) {
	const hold, lease, distant = 300 * time.Millisecond, 30 * time.Second, 2 * waitlist.Grace
	for name, c := range map[string]struct {
		trip          time.Duration
		role          luacall.WaitListRole
		owners        int
		silent, polls bool
	}{
		"overtaken":  {trip: distant, role: luacall.AsksFirst, owners: 4, polls: true},
		"unlucky":    {trip: distant, role: luacall.AsksFirst, owners: 3},
		"near":       {trip: time.Millisecond, role: luacall.AsksFirst, owners: 4},
		"second":     {trip: distant, role: luacall.AsksSecond, owners: 4},
		"no release": {trip: distant, role: luacall.AsksFirst, owners: 4, silent: true},
	} {
		p := waitlist.NewPlace(luacall.WantAll)
		var now clock.Instant
		refuse := func(ttl time.Duration) {
			p.Attempt(now, &luacall.WaitListTerms{})
			p.Refused(now, c.trip, ttl, luacall.WaitListPlace{Number: 1, Role: c.role})
			p.GroupRefused(now, ttl)
		}
		for range c.owners {
			now = now.Add(hold)
			if !c.silent {
				p.Released(now)
			}
			refuse(lease)
		}
		require.Equal(t, c.polls, p.AttemptAt() < now.Add(hold), name)

		now = now.Add(2 * time.Second)
		refuse(lease - 2*time.Second)
		require.Greater(t, p.AttemptAt(), now.Add(lease/2), "%s: the last owner keeps the values", name)
	}
}
