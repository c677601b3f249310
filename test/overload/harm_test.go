package overload_test

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

// The judges in this file check that a protection harms no service that would do well without it.
// Each draws situations from seeds, and runs the same arrivals with the default and with ShedNever.

var situations = flag.Uint64("situations", 40, "how many situations to draw; contended locks take longer, and get a fifth")

// judgeEach runs a judge on consecutive seeds, and logs how often it gave each verdict.
func judgeEach(t *testing.T, count uint64, judge func(t *testing.T, seed uint64) (verdict string)) {
	var mu sync.Mutex
	verdicts := make(map[string]int)
	t.Cleanup(func() { t.Logf("verdicts on %d situations: %v", count, verdicts) })
	first := seed.Of(t)
	for n := first; n < first+count; n++ {
		t.Run(strconv.FormatUint(n, 10), func(t *testing.T) {
			t.Parallel()
			verdict := judge(t, n)
			if t.Failed() {
				t.Logf("make harm SEED=%d SITUATIONS=1 repeats this situation", n)
			}
			mu.Lock()
			defer mu.Unlock()
			verdicts[verdict]++
		})
	}
}

func (all requests) failedShare() float64 { return float64(all.failed()) / float64(max(len(all), 1)) }

func TestHoldingBackDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, *situations, func(t *testing.T, seed uint64) string {
		s := drawSituation(seed)
		var with, without requests
		fixture.Virtual(t, func(t *testing.T) { with = s.run(t, config.ShedAuto) })
		if with.failedShare() <= 0.01 { // no other result could make this a harm
			return "unharmed"
		}
		fixture.Virtual(t, func(t *testing.T) { without = s.run(t, config.ShedNever) })
		if without.failedShare() > 0.01 {
			return "fails anyway"
		}
		if with.failedShare() <= without.failedShare()+0.01 {
			return "unharmed"
		}
		report := fmt.Sprintf("%d of %d calls failed, and %d with ShedNever: %v", with.failed(), len(with), without.failed(), s)
		if reason := s.leftToTheSetting(without); reason != "" {
			t.Logf("%s: %s", reason, report)
			return "left to the setting"
		}
		t.Error(report)
		return "harmed"
	})
}

func TestSheddingWaitersDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, max(*situations/5, 1), func(t *testing.T, seed uint64) string {
		c := drawContention(seed)
		var with, without []requests
		fixture.Virtual(t, func(t *testing.T) { without = c.run(t, config.ShedNever) })
		// In a smaller class, chance decides a tenth of the calls.
		doesWell := func(class requests) bool { return len(class) >= 30 && class.failedShare() <= 0.2 }
		if !slices.ContainsFunc(without, doesWell) {
			return "fails anyway"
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
			return "harmed"
		case worst > 0:
			return "slightly harmed"
		default:
			return "unharmed"
		}
	})
}
