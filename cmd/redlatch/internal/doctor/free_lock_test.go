package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestFreeLock_GetsAWarningOnlyIfNearlyAllTriesTakeManyRoundTrips(t *testing.T) {
	millis := func(all ...int) (list timings) {
		for _, n := range all {
			list = append(list, time.Duration(n)*time.Millisecond)
		}
		return list
	}
	for name, c := range map[string]struct {
		acquisitions, releases timings
		warnings               int
	}{
		"distant replica":  {millis(30, 30, 30, 31, 31, 31, 32, 40), millis(1), 1},
		"tool on a timer":  {millis(2, 390, 399, 400, 400, 400, 400, 401), millis(1), 1},
		"neighbouring one": {millis(4, 4, 4, 4, 5, 5, 5, 9), millis(0), 0},
		"distant master":   {millis(150, 150, 150, 151, 151, 151, 152, 160), millis(75), 0},
		"stalls":           {millis(1, 1, 8, 90, 120, 200, 300, 900), millis(1), 0},
		"starved machine":  {millis(40, 60, 80, 90, 120, 200, 300, 900), millis(1, 1, 9, 20, 30, 40, 90, 90), 0},
	} {
		assert.Len(t, judgeFreeLock(c.acquisitions, c.releases), c.warnings, name)
	}
}
