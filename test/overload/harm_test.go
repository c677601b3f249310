package overload_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

// The judges in this file check that a protection harms no service that would do well without it.
// Each draws situations from seeds, and runs the same arrivals with the default and with ShedNever.

var situations = flag.Uint64("situations", 40, "how many situations to draw; contended locks take longer, and get a fifth")

type verdict string

const (
	unharmed       verdict = "unharmed"
	slightlyHarmed verdict = "slightly harmed"
	harmed         verdict = "harmed"
	// The last two verdicts judge nothing.
	failsAnyway verdict = "fails anyway"
	excused     verdict = "left to the setting"
)

// judgeFunc returns its verdict on the situation of a seed. loss is the share of the calls that
// only the default has failed, or 0 if the verdict is unharmed or failsAnyway.
type judgeFunc func(t *testing.T, seed uint64) (v verdict, loss float64)

// judgeEach runs a judge on count consecutive seeds.
func judgeEach(t *testing.T, count uint64, judge judgeFunc) {
	var seeds []uint64
	for n := range count {
		seeds = append(seeds, seed.Of(t)+n)
	}
	var mu sync.Mutex
	losses := make(map[verdict][]float64)
	t.Cleanup(func() { sumUp(t, losses) })
	for _, n := range seeds {
		t.Run(strconv.FormatUint(n, 10), func(t *testing.T) {
			t.Parallel()
			v, loss := judge(t, n)
			if t.Failed() {
				t.Logf("make harm SEED=%d SITUATIONS=1 repeats this situation", n)
			}
			mu.Lock()
			defer mu.Unlock()
			losses[v] = append(losses[v], loss)
		})
	}
}

// sumUp logs the verdicts with their losses. It fails if under a third of the situations were
// judged, because a client that fails every call would otherwise pass.
func sumUp(t *testing.T, losses map[verdict][]float64) {
	var total int
	for _, v := range slices.Sorted(maps.Keys(losses)) {
		sorted := slices.Sorted(slices.Values(losses[v]))
		total += len(sorted)
		line := fmt.Sprintf("verdict %q: %d situations", v, len(sorted))
		if worst := slices.Max(sorted); worst > 0 {
			line += fmt.Sprintf("; the median loses %.1f %% of its calls, and the worst %.1f %%", 100*sorted[len(sorted)/2], 100*worst)
		}
		t.Log(line)
	}
	judged := total - len(losses[failsAnyway]) - len(losses[excused])
	assert.GreaterOrEqual(t, judged, total/3, "judged situations, of %d", total)
}

func (all requests) failedShare() float64 { return float64(all.failed()) / float64(max(len(all), 1)) }

func TestHoldingBackDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, *situations, func(t *testing.T, seed uint64) (verdict, float64) {
		s := drawSituation(seed)
		var with, without requests
		fixture.Virtual(t, func(t *testing.T) { with = s.run(t, config.ShedAuto) })
		if with.failedShare() <= 0.01 { // no other result could make this a harm
			return unharmed, 0
		}
		fixture.Virtual(t, func(t *testing.T) { without = s.run(t, config.ShedNever) })
		if without.failedShare() > 0.01 {
			return failsAnyway, 0
		}
		loss := with.failedShare() - without.failedShare()
		if loss <= 0.01 {
			return unharmed, 0
		}
		report := fmt.Sprintf("%d of %d calls failed, and %d with ShedNever: %v", with.failed(), len(with), without.failed(), s)
		if reason := s.leftToTheSetting(without); reason != "" {
			t.Logf("%s: %s", reason, report)
			return excused, loss
		}
		t.Error(report)
		return harmed, loss
	})
}

func TestSheddingWaitersDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, max(*situations/5, 1), func(t *testing.T, seed uint64) (verdict, float64) {
		c := drawContention(seed)
		var with, without []requests
		fixture.Virtual(t, func(t *testing.T) { without = c.run(t, config.ShedNever) })
		// In a smaller class, chance decides a tenth of the calls.
		doesWell := func(class requests) bool { return len(class) >= 30 && class.failedShare() <= 0.2 }
		if !slices.ContainsFunc(without, doesWell) {
			return failsAnyway, 0
		}
		fixture.Virtual(t, func(t *testing.T) { with = c.run(t, config.ShedAuto) })
		var worst float64
		for i, class := range c.classes {
			if loss := with[i].failedShare() - without[i].failedShare(); doesWell(without[i]) && loss > 0.1 {
				t.Logf("%d of %d %s calls failed, and %d with ShedNever: %v", with[i].failed(), len(with[i]), class.name, without[i].failed(), c)
				worst = max(worst, loss)
			}
		}
		switch {
		case worst >= 0.2:
			t.Error("a class has lost twenty more calls in a hundred")
			return harmed, worst
		case worst > 0:
			return slightlyHarmed, worst
		default:
			return unharmed, 0
		}
	})
}
