package failover_test

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

const (
	handshakesAreSlow     = "TLS handshakes are slow"
	slowHandshakesGoOn    = "TLS handshakes are still slow"
	slowHandshakesStopped = "TLS handshakes are no longer slow"
	silentHandshake       = "no answer in time to the TLS handshake"
)

func (e *encrypted) openWithLog(changes ...func(*config.Config)) *fixture.LogBuffer {
	logs := &fixture.LogBuffer{}
	cfg := config.Config{Servers: e.describe("rediss://" + e.front.Addr()), TLS: e.trust}
	e.Client = fixture.Client(e, cfg, changes, logs.Option())
	return logs
}

// reconnectFor cuts the client's connections every 5 s, and returns after d.
func (e *encrypted) reconnectFor(d time.Duration) {
	for range d / (5 * time.Second) {
		e.front.Cut()
		time.Sleep(5 * time.Second)
	}
}

func TestHandshakeLog_HasTheBeginningAReminderAndTheEndEachTime(t *testing.T) {
	t.Parallel()
	withTLS(t, "Single Primary", func(e *encrypted) {
		logs := e.openWithLog()
		for n := 1; n <= 3; n++ {
			e.front.SpendOnHandshakes(1200 * time.Millisecond)
			e.reconnectFor(35 * time.Second)
			require.Equal(e, n, logs.Count(handshakesAreSlow), logs)
			require.Equal(e, n, logs.Count(slowHandshakesGoOn), logs)
			require.Equal(e, n-1, logs.Count(slowHandshakesStopped), logs)
			e.front.SpendOnHandshakes(0)
			e.reconnectFor(25 * time.Second)
			require.Equal(e, n, logs.Count(slowHandshakesStopped), logs)
		}
		require.Regexp(e, handshakesAreSlow+".* server="+e.front.Addr(), logs.String())
	})
}

// The hold is lost long before the first handshake has failed.
func TestHandshakeLog_NamesTheCauseBeforeAHoldIsLost(t *testing.T) {
	t.Parallel()
	withTLS(t, "Single Primary", func(e *encrypted) {
		logs := e.openWithLog(fixture.Watchdog(3*time.Second), func(c *config.Config) { c.ConnectTimeout = time.Minute })
		held := e.Take(e.Lock())
		e.front.SpendOnHandshakes(70 * time.Second)
		e.front.Cut()
		e.Within(held.Context().Done())
		require.Equal(e, 1, logs.Count(handshakesAreSlow), logs)
		e.front.SpendOnHandshakes(0)
		time.Sleep(50 * time.Second)
		require.Zero(e, logs.Count(slowHandshakesStopped), "the handshake has not ended")

		_ = e.Client.Close() // can fail, because the server is unreachable
		atClose := logs.String()
		time.Sleep(time.Minute)
		require.Equal(e, atClose, logs.String())
	})
}

func TestHandshakeLog_IsSilentAboutOrdinaryAndDistantServers(t *testing.T) {
	t.Parallel()
	for _, route := range []struct{ connect, handshake time.Duration }{
		{0, 0},
		{0, slowHandshake}, // a client with little processor time, or a distant server behind a sidecar
		{700 * time.Millisecond, 1500 * time.Millisecond}, // TLS 1.2 needs two round trips
	} {
		withTLS(t, "Single", func(e *encrypted) {
			e.trust.VerifyConnection = func(tls.ConnectionState) error {
				time.Sleep(route.handshake) // unlike SpendOnHandshakes, distance delays no other handshake
				return nil
			}
			logs := e.openWithLog(func(c *config.Config) {
				c.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
					time.Sleep(route.connect)
					return conn.DialNet(ctx, new(net.Dialer), network, address)
				}
			})
			require.GreaterOrEqual(e, e.dialsDuring(func() { e.reconnectFor(30 * time.Second) }), 6)
			require.NotContains(e, logs.String(), "handshake")
		})
	}
}

func TestHandshakes_ErrorOfADialNamesItsSilentHandshake(t *testing.T) {
	t.Parallel()
	withTLS(t, "Single Primary", func(e *encrypted) {
		cfg := config.Config{Servers: e.describe("rediss://" + e.front.Addr()), TLS: e.trust, ConnectTimeout: 2 * time.Second}
		e.Client = fixture.Client(e, cfg, []func(*config.Config){fixture.NoRetry})
		e.front.SpendOnHandshakes(5 * time.Second)
		e.front.Cut()
		time.Sleep(time.Second)
		_, err := e.Lock().TryLock(e.Context())
		require.ErrorContains(e, err, silentHandshake)
		require.ErrorIs(e, err, redlatch.ErrUnavailable)
		require.NotErrorIs(e, err, context.DeadlineExceeded, "the caller has no deadline")

		_, err = redlatch.Open(e.Context(), cfg)
		require.ErrorContains(e, err, silentHandshake)
		require.ErrorIs(e, err, context.DeadlineExceeded)
		require.NotContains(e, err.Error(), "name server")
		e.front.SpendOnHandshakes(0)
	})
}
