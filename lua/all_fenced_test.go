package lua_test

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/luacall"
)

// acquireFenced asks for all locks, and for a token of each lock that is listed in fenced.
func (all several) acquireFenced(idle time.Duration, fenced ...*fixture) luacall.Call[luacall.GrantOfAll] {
	var counters []string
	for _, s := range fenced {
		counters = append(counters, s.token)
	}
	return luacall.AcquireAll(all.acquire(true).Keys, counters, idle, own, lease, true, "")
}

func TestFencedAcquireAllDrawsATokenFromEachCounter(t *testing.T) {
	conn := startRedis(t)
	for i, idle := range []time.Duration{0, time.Hour} {
		all := threeLocks(t, conn, "PUBLISH", i)
		all[2].do(t, "SET", all[2].token, strconv.FormatInt(math.MaxInt64-1, 10))
		before := all[0].now(t)
		got, err := luacall.Run(t.Context(), conn, all.acquireFenced(idle, all[0], all[2]))
		require.NoError(t, err)
		require.True(t, got.Acquired)
		require.Len(t, got.Tokens, 2)
		require.GreaterOrEqual(t, got.Tokens[0], before*1000, "a missing counter follows the clock")
		require.Equal(t, strconv.FormatInt(got.Tokens[0], 10), all[0].text(t, all[0].token))
		require.Equal(t, int64(math.MaxInt64), got.Tokens[1])
		ttl, err := all[0].do(t, "PTTL", all[0].token).AsInt64()
		require.NoError(t, err)
		require.Equal(t, idle > 0, ttl > lease.Milliseconds(), "the counter's TTL is %d", ttl)
		for _, s := range all {
			s.do(t, "DEL", all[0].token, all[2].token)
			s.requireState(t, holds(own, 1)) // which has no counter
		}
	}
}

func TestFencedAcquireAllThatIsRefusedDrawsNoToken(t *testing.T) {
	conn, number := startRedis(t), 0
	for _, c := range []struct {
		given, after state
		settled      bool
		want         luacall.GrantOfAll
	}{
		{holds(ofGo, 1).lasting(old), holds(ofGo, 1).lasting(old), false, luacall.GrantOfAll{}},
		{others, others, false, luacall.GrantOfAll{Java: true}},
		{nobody, nobody.latched(), true, luacall.GrantOfAll{Singly: true}},
	} {
		for at := range 3 {
			number++
			all := threeLocks(t, conn, "PUBLISH", number)
			all[at].set(t, c.given)
			if c.settled {
				all[at].run(t, steps{settle(own), 0})
			}
			got, err := luacall.Run(t.Context(), conn, all.acquireFenced(0, all...))
			require.NoError(t, err)
			c.want.Obstacle = at
			require.Equal(t, c.want, got)
			all[at].requireState(t, c.after)
			all[(at+1)%3].requireState(t, nobody)
			all[(at+2)%3].requireState(t, nobody)
		}
	}
}
