package layout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestScriptTimeCountsOnlyScriptsAndFunctions(t *testing.T) {
	t.Parallel()
	total, known := Info("# Commandstats\r\ncmdstat_keys:calls=1,usec=9000,usec_per_call=9000.00\r\n" +
		"cmdstat_eval:calls=1,usec=1,usec_per_call=1.00\r\ncmdstat_evalsha_ro:calls=1,usec=20\r\ncmdstat_fcall:calls=1,usec=300\r\n").ScriptTime()
	assert.True(t, known)
	assert.Equal(t, 321*time.Microsecond, total)
	for _, senseless := range []Info{"", "role:master", "cmdstat_eval:calls=1", "cmdstat_eval:calls=1,usec=x", "cmdstat_eval:calls=1,usec=9999999999999999999"} {
		_, known := senseless.ScriptTime()
		assert.False(t, known, senseless)
	}
}

func TestShareNeedsReadingsOfTheSameCounters(t *testing.T) {
	t.Parallel()
	first := ScriptReading{Total: time.Minute, At: time.Unix(100, 0)}
	share, known := ScriptReading{Total: 61 * time.Second, At: time.Unix(104, 0)}.ShareSince(first)
	assert.True(t, known)
	assert.InDelta(t, 0.25, share, 1e-9)
	for name, next := range map[string]ScriptReading{
		"reset":          {Total: time.Second, At: time.Unix(101, 0)},
		"another server": {Total: time.Hour, At: time.Unix(101, 0)},
		"clock set back": {Total: time.Minute, At: time.Unix(99, 0)},
	} {
		_, known := next.ShareSince(first)
		assert.False(t, known, name)
	}
}
