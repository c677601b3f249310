package conn

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (s *SlowHandshakeDetector) lasts() time.Duration {
	began := time.Now()
	for s.IsSlow() {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}

func TestHandshakesCountAsSlowInProportionToTheDelay(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ took, connect, longest time.Duration }{
		{took: 600 * ms, connect: 300 * ms}, // a distant server is not slow
		{took: 700 * ms, connect: 300 * ms, longest: 3000 * ms},
		{took: 20 * ms, longest: 600 * ms},
		{took: 9000 * ms, longest: 10_000 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			var slowHandshakes SlowHandshakeDetector
			seen := make(map[time.Duration]bool)
			for range 20 {
				slowHandshakes.noteHandshake(c.took, c.connect)
				slowHandshakes.noteHandshake(c.took/100, c.connect) // a quick handshake ends nothing
				lasted := slowHandshakes.lasts()
				assert.GreaterOrEqual(t, lasted, c.longest/2)
				assert.LessOrEqual(t, lasted, c.longest)
				seen[lasted] = true
			}
			assert.Equal(t, c.longest > 0, len(seen) > 1, "the jitter")
		})
	}
}

func TestFailedHandshakeDoesNotCountAsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		d := dialer{lifetimeCtx: t.Context(), DialTarget: DialTarget{SlowHandshakes: new(SlowHandshakeDetector)}}
		d.userDialer = func(context.Context, string, string) (net.Conn, error) { return near, nil }
		_, err := d.dialAndHandshake(t.Context(), "127.0.0.1:1", "", &net.Dialer{Timeout: time.Second}, &tls.Config{MinVersion: tls.VersionTLS13})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.False(t, d.SlowHandshakes.IsSlow())
	})
}
