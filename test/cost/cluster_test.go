package cost_test

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// layoutQueries counts the CLUSTER NODES that all nodes, and the first node, get during some work.
func layoutQueries(t *testing.T, c *redistest.Cluster, work func()) (all, first int64) {
	t.Helper()
	for _, n := range c.Nodes() {
		n.ResetStats(t)
	}
	work()
	for _, n := range c.Nodes() {
		all += n.CommandStats(t)["cluster|nodes"]
	}
	return all, c.Nodes()[0].CommandStats(t)["cluster|nodes"]
}

func TestScansAskFiveNodesInTurnWhateverTheSeeds(t *testing.T) {
	for _, seeds := range []int{1, 12} {
		fixture.Virtual(t, func(t *testing.T) {
			c := redistest.StartCluster(t, redistest.WithMasters(12), redistest.WithReplicas(0))
			fixture.Client(t, config.Config{Servers: config.Cluster(c.Addresses()[:seeds]...)}, nil)
			time.Sleep(6 * time.Second)
			const scans = 40
			all, atSeed := layoutQueries(t, c, func() { time.Sleep(scans * 5 * time.Second) })
			require.EqualValues(t, 5*scans, all)
			require.Less(t, atSeed, int64(scans-4))
		})
	}
}

func TestMovedSlotCostsOneScan(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		c := redistest.StartCluster(t, redistest.WithMasters(12), redistest.WithReplicas(0))
		lock := rlock.New(fixture.Client(t, config.Config{Servers: c.Servers(), ScanInterval: time.Hour}, nil), "a")
		for _, to := range c.Nodes()[:3] {
			c.MoveSlot(t, c.Slot("a"), to)
			all, _ := layoutQueries(t, c, func() {
				fixture.Release(t, fixture.Take(t, lock))
				time.Sleep(20 * time.Second)
			})
			require.GreaterOrEqual(t, all, int64(5))
			require.LessOrEqual(t, all, int64(5+2), "one scan, and the checks of new connections")
		}
	})
}

func TestClientNeedsUnder600KBForEachMaster(t *testing.T) {
	c := redistest.StartCluster(t, redistest.Steady())
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc) //nolint:gosec // far below the limit
	}
	const clients = 8
	before := heap()
	for range clients {
		client := fixture.Client(t, config.Config{Servers: config.Cluster(c.Addresses()[0])}, nil)
		for i := range 20 {
			fixture.Release(t, fixture.Take(t, rlock.New(client, strconv.Itoa(i))))
		}
	}
	require.Less(t, (heap()-before)/clients/int64(len(c.Masters(t))), int64(600<<10))
}

func TestImportAllocatesUnderOneMegabyte(t *testing.T) {
	program := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	program.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := program.CombinedOutput()
	require.NoError(t, err)
	total := 0
	for _, line := range regexp.MustCompile(`init github\.com/redlatch/redlatch(\S*) .* (\d+) bytes`).FindAllStringSubmatch(string(trace), -1) {
		if bytes, _ := strconv.Atoi(line[2]); !strings.Contains(line[1], "/test") {
			total += bytes
		}
	}
	t.Log(total, "bytes")
	require.Positive(t, total)
	require.Less(t, total, 1_000_000)
}
