//go:build simulation

package sim_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/memredis"
)

func TestSeedReproducesItsSchedule(t *testing.T) {
	reproduce(t, 100, simulate)
	reproduce(t, 20, randomPartition)
	reproduce(t, 6, safePartition)
	reproduce(t, 20, gateWithClockTokens)
}

func reproduce(t *testing.T, seeds uint64, schedule func(uint64) outcome) {
	t.Helper()
	for seed := range seeds {
		memredis.RestartHistories()
		first := runSeed(t, seed, schedule)
		memredis.RestartHistories()
		second := runSeed(t, seed, schedule)
		if first.hash != second.hash {
			i := 0
			for first.lines[i].String() == second.lines[i].String() {
				i++
			}
			t.Fatalf("seed %d went two ways:\n%s\n%s", seed, first.lines[i], second.lines[i])
		}
	}
}
