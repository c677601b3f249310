package life_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// countingConn counts the bytes that a client receives.
type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(int64(n))
	return n, err
}

func TestReconnection_CheckOfAReaderDoesNotReadTheOtherReaders(t *testing.T) {
	t.Parallel()
	const readers = 200
	var received atomic.Int64
	server := redistest.Start(t)
	client := fixture.Open(t, server.URL(), func(c *config.Config) {
		c.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return countingConn{conn, &received}, err
		}
	})
	var holds []*redlatch.Hold
	for range readers {
		holds = append(holds, fixture.Take(t, rwlock.New(client, "doc").Read(), redlatch.WithLease(time.Hour)))
	}
	server.Do(t, "HDEL", "doc", holds[0].Owner().String())
	server.Do(t, "EXPIRE", "doc", "600")
	received.Store(0)
	server.KillAllClients(t)
	fixture.RequireLost(t, holds[0], redlatch.ErrLost)
	for _, hold := range holds[1:] {
		fixture.Until(t, func() bool { return time.Until(hold.ValidUntil()) < 10*time.Minute })
		require.NoError(t, hold.Err())
	}
	require.Less(t, received.Load(), int64(1000*readers), "the whole hash has 70 bytes for each reader")
}

// With replicas, a renewal is confirmed after the check that was sent with it. NOSCRIPT costs the
// renewal the same further round trip.
func TestReconnection_ExtendedHoldIsCheckedOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		relay := redistest.NewRelay(t, redistest.Start(t))
		relay.RoundTrip(time.Millisecond)
		hold := fixture.Take(t, rlock.New(fixture.Open(t, relay.URL()), "doc"))
		require.NoError(t, hold.Extend(t.Context(), time.Hour))
		var checks atomic.Int64
		isCheck := fixture.RunsScript("inspect")
		relay.OnRequest(func(cmd []string) redistest.Action {
			switch {
			case cmd[0] != "EVALSHA":
			case isCheck(cmd):
				checks.Add(1)
			default:
				return redistest.AnswerError("NOSCRIPT No matching script")
			}
			return redistest.Pass()
		})
		for range 3 {
			relay.Cut()
			time.Sleep(time.Minute)
			require.EqualValues(t, 1, checks.Swap(0))
		}
		require.Greater(t, time.Until(hold.ValidUntil()), 50*time.Minute)
		fixture.Release(t, hold)
	})
}
