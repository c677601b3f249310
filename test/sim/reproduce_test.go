//go:build simulation

package sim_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/memredis"
)

func TestSeedReproducesItsSchedule(t *testing.T) {
	for seed := range uint64(100) {
		memredis.RestartHistories()
		first := runSeed(t, seed)
		memredis.RestartHistories()
		second := runSeed(t, seed)
		if first.hash != second.hash {
			i := 0
			for first.lines[i].String() == second.lines[i].String() {
				i++
			}
			t.Fatalf("seed %d went two ways:\n%s\n%s", seed, first.lines[i], second.lines[i])
		}
	}
}
