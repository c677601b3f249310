package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRoundTrips_AQueueGetsAWarningAndDistanceDoesNot(t *testing.T) {
	const ms = time.Millisecond
	varied, steady := timings{120 * ms, 161 * ms, 300 * ms}, timings{150 * ms, 161 * ms, 180 * ms}
	for name, c := range map[string]struct {
		speed  speed
		level  Level
		advice string
	}{
		"queue":            {speed{varied, 60 * ms, 0.001, true, 0}, Warning, "LoadShedding"},
		"queue, no share":  {speed{varied, ms, 0, false, 0}, Warning, "LoadShedding"},
		"distant":          {speed{varied, 61 * ms, 0.1, true, 0}, Fine, ""},
		"unknown distance": {speed{varied, 0, 0.1, true, 0}, Fine, ""},
		"tunnel":           {speed{steady, ms, 0.1, true, 0}, Fine, "tunnel"},
		"jitter, no locks": {speed{varied, ms, 0, true, 0}, Fine, ""},
		"starved machine":  {speed{varied, ms, 0.1, true, 30 * ms}, Fine, "too busy"},
		"near the timeout": {speed{timings{ms, ms, 751 * ms}, 0, 0, true, 0}, Warning, "Timeout"},
	} {
		found := c.speed.judgeRoundTrips(3 * time.Second)
		assert.Equal(t, c.level, found.Level, name)
		assert.Contains(t, found.Advice, c.advice, name)
	}
}

func TestLoad_OverAThirdGetsAWarning(t *testing.T) {
	assert.Equal(t, Finding{Level: Fine, Text: "Scripts take 33% of the server's time."}, speed{share: 0.33, shareKnown: true}.judgeLoad())
	assert.Equal(t, Fine, speed{}.judgeLoad().Level, "the server does not say")
	assert.Equal(t, Warning, speed{share: 0.34, shareKnown: true}.judgeLoad().Level)
}
