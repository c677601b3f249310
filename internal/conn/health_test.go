package conn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The last reply came 300 ms ago, and a request was sent 100 ms ago.
func TestEventsShortenTheAllowedSilenceUntilTheNextReply(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	timeout, broke := (*health).noteTimeout, func(h *health) { h.noteSiblingBroke(time.Now()) }
	for name, c := range map[string]struct {
		events []func(*health)
		left   time.Duration
		proven bool
	}{
		"Healthy":        {nil, 900 * ms, true},
		"RepliedSince":   {[]func(*health){func(h *health) { h.noteSiblingBroke(time.Now().Add(-time.Second)) }}, 900 * ms, true},
		"Suspect":        {[]func(*health){broke}, 900 * ms, false},
		"Overdue":        {[]func(*health){timeout, timeout}, 700 * ms, true},
		"OverdueSuspect": {[]func(*health){timeout, broke}, 700 * ms, false},
		"Silent":         {[]func(*health){broke, timeout, broke}, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var h health
			h.noteReply()
			time.Sleep(200 * ms)
			h.noteSent()
			time.Sleep(100 * ms)
			for _, event := range c.events {
				event(&h)
			}
			require.Equal(t, c.left, h.untilSilent(time.Second), name)
			require.Equal(t, c.proven, h.provenWithin(time.Second), name)
			h.noteReply()
			h.noteTimeout()
			require.Equal(t, healthy, h.state, name)
		})
	}
}
