package conn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

// The last reply came 300 ms ago, and a request was sent 100 ms ago.
func TestEventsShortenTheAllowedSilenceUntilTheNextReply(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	timeout, broke := (*connHealth).noteTimeout, func(h *connHealth) { h.noteOtherConnBroke(time.Now()) }
	for name, c := range map[string]struct {
		events []func(*connHealth)
		left   time.Duration
		proven bool
	}{
		"Healthy":        {nil, 900 * ms, true},
		"RepliedSince":   {[]func(*connHealth){func(h *connHealth) { h.noteOtherConnBroke(time.Now().Add(-time.Second)) }}, 900 * ms, true},
		"Suspect":        {[]func(*connHealth){broke}, 900 * ms, false},
		"Stalled":        {[]func(*connHealth){timeout, timeout}, 700 * ms, true},
		"StalledSuspect": {[]func(*connHealth){timeout, broke}, 700 * ms, false},
		"Silent":         {[]func(*connHealth){broke, timeout, broke}, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var h connHealth
			h.noteReply()
			time.Sleep(200 * ms)
			h.noteSent(true)
			time.Sleep(100 * ms)
			for _, event := range c.events {
				event(&h)
			}
			require.Equal(t, c.left, h.remainingAllowedSilence(time.Second), name)
			require.Equal(t, c.proven, h.repliedWithin(time.Second), name)
			h.noteReply()
			h.noteTimeout()
			require.Equal(t, healthy, h.state, name)
		})
	}
}

func TestOnlyASlowRouteLengthensTheAllowedSilence(t *testing.T) {
	t.Parallel()
	const ms, sec = time.Millisecond, time.Second
	for name, c := range map[string]struct {
		replies []time.Duration
		queued  bool
		allowed time.Duration
	}{
		"SlowLogIn":      {[]time.Duration{2 * sec}, false, 2500 * ms},
		"OneSlowReply":   {[]time.Duration{0, 2 * sec}, false, sec},
		"TwoSlowReplies": {[]time.Duration{ms, 2 * sec, 4 * sec}, false, 2500 * ms},
		"QuickAgain":     {[]time.Duration{2 * sec, 2 * sec, ms}, false, sec},
		"AboveTheLimit":  {[]time.Duration{4 * sec, 4 * sec}, false, 3 * sec},
		"BehindOthers":   {[]time.Duration{2 * sec, 2 * sec}, true, sec},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := connHealth{maxSilenceOnSlowNetwork: 3 * sec}
			for _, took := range c.replies {
				h.noteSent(!c.queued)
				time.Sleep(took)
				h.noteReply()
				time.Sleep(time.Minute)
				h.noteReply() // as of a WAIT in the same pipeline
			}
			h.noteSent(true)
			require.Equal(t, c.allowed, h.remainingAllowedSilence(sec), name)
		})
	}
}

func TestSlowRouteExcusesAtMostTimeoutAndAThirdOfTheLease(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]time.Duration{30 * time.Second: 3 * time.Second, 3 * time.Second: time.Second} {
		require.Equal(t, want, maxSilenceOnSlowNetwork(config.Config{Timeout: 3 * time.Second, LockWatchdogTimeout: lease}))
	}
}
