package cost_test

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/embedded"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock/grouped"
)

// This test is not parallel, because it counts the allocations of the whole process.
func TestGroupedLockAllocatesInProportionToItsValues(t *testing.T) {
	var cfg config.Config
	fixture.Patient(&cfg)
	client, err := embedded.OpenWith(t.Context(), cfg)
	require.NoError(t, err)
	defer client.Close()
	bytesFor := func(n int) float64 {
		values := make([]string, n)
		for i := range values {
			values[i] = strconv.Itoa(i)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		fixture.Release(t, fixture.Take(t, grouped.New(client, fixture.LockName, values...)))
		runtime.ReadMemStats(&after)
		return float64(after.TotalAlloc - before.TotalAlloc)
	}
	bytesFor(1) // compiles the scripts
	few, many := bytesFor(5000), bytesFor(50_000)
	t.Logf("%.0f MB for 5000 values, and %.0f MB for 50 000", few/1e6, many/1e6)
	require.Less(t, many, 14*few)
}
