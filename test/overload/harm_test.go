package overload_test

import (
	"flag"
	"fmt"
	"sync"
	"testing"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

// The judges in this file check that a protection harms no service that would do well without it.
// Each draws situations from seeds, and runs the same arrivals with the default and with ShedNever.

var situations = flag.Uint64("situations", 40, "how many situations each judge draws")

// judgeEach runs a judge on consecutive seeds, and logs how often it gave each verdict.
func judgeEach(t *testing.T, judge func(t *testing.T, seed uint64) (verdict string)) {
	var mu sync.Mutex
	verdicts := make(map[string]int)
	t.Cleanup(func() { t.Logf("verdicts on %d situations: %v", *situations, verdicts) })
	first := seed.Of(t)
	for n := first; n < first+*situations; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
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
	judgeEach(t, func(t *testing.T, seed uint64) string {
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
