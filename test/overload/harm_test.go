package overload_test

import (
	"cmp"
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
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// The judges in this file check that a protection harms no service that would do well without it.
// Each draws situations from seeds, and runs the same arrivals with the default and with ShedNever.
// A further judge, in recovery_test.go, compares clients after a trouble with new clients.

var situations = flag.Uint64("situations", size.Of[uint64](0, 40),
	"how many situations to draw, or 0 for the chosen seeds; contended locks take longer, and get a fifth")

// Most drawn situations pass even with a faulty protection, so the usual run has chosen seeds, by
// kind of lock. If the drawing changes, choose seeds again that fail with the named fault.
var (
	// These seeds fail if each slow reply narrows the window.
	chosenSituations = map[string][]uint64{
		"plain": {99, 387}, "fair": {44, 475}, "fenced": {49}, "read": {64}, "write": {76, 328},
		"grouped": {6, 470}, "multi": {53}, "permit": {80},
	}
	// These seeds fail if the harmonic mean of the calls' times judges an idle server. The last seed
	// fails if a client's first call outweighs its next calls.
	chosenMixes = map[string][]uint64{"fair": {10}, "fenced": {49}, "multi": {53}, "write": {588548589}}
	// These seeds fail if shedding begins after two lost calls, and takes the longest hold for the
	// usual hold. Readers are never shed.
	chosenContentions = map[string][]uint64{
		"plain": {81}, "fair": {82}, "fenced": {40}, "write": {40}, "grouped": {40}, "multi": {40}, "permit": {46},
	}
)

type verdict string

const (
	unharmed       verdict = "unharmed"
	slightlyHarmed verdict = "slightly harmed"
	harmed         verdict = "harmed"
	// knownHarm is one of the harms in docs/contributing/overload.md, which must stay rare.
	knownHarm verdict = "harmed in a known way"
	// The last two verdicts judge nothing.
	failsAnyway verdict = "fails anyway"
	excused     verdict = "left to the setting"
)

// judgeFunc returns its verdict on the situation of a seed. loss is the share of the calls that
// only the default has failed, or 0 if the verdict is unharmed or failsAnyway. A kind that is not
// empty replaces the drawn kind of lock.
type judgeFunc func(t *testing.T, seed uint64, kind string) (v verdict, loss float64)

// judgeChosen accepts no excuse, and no slight harm.
func judgeChosen(t *testing.T, chosen map[string][]uint64, judge judgeFunc) {
	for kind, seeds := range chosen {
		for _, n := range seeds {
			t.Run(fmt.Sprint(kind, "/", n), func(t *testing.T) {
				t.Parallel()
				v, _ := judge(t, n, kind)
				assert.Equal(t, unharmed, v)
			})
		}
	}
}

// judgeEach runs a judge on count consecutive seeds, or on the chosen seeds if count is 0.
func judgeEach(t *testing.T, count uint64, chosen map[string][]uint64, judge judgeFunc) {
	if count == 0 {
		judgeChosen(t, chosen, judge)
		return
	}
	var mu sync.Mutex
	losses := make(map[verdict][]float64)
	t.Cleanup(func() { sumUp(t, losses) })
	first := seed.Of(t)
	for n := first; n < first+count; n++ {
		t.Run(strconv.FormatUint(n, 10), func(t *testing.T) {
			t.Parallel()
			v, loss := judge(t, n, "")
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
// judged, because a client that fails every call would otherwise pass. It also fails if over 1 % of
// them show a known harm, so a run of fewer than a hundred situations tolerates none.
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
	assert.LessOrEqual(t, len(losses[knownHarm]), total/100, "known harms, in %d situations", total)
}

func (all requests) failedShare() float64 { return float64(all.failed()) / float64(max(len(all), 1)) }

func TestHoldingBackDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, *situations, chosenSituations, judgeOfFreeLocks(drawSituation))
}

func TestHoldingBackDoesNoHarmToMixedCalls(t *testing.T) {
	t.Parallel()
	judgeEach(t, *situations, chosenMixes, judgeOfFreeLocks(drawMixedSituation))
}

func judgeOfFreeLocks(draw func(seed uint64) situation) judgeFunc {
	return func(t *testing.T, seed uint64, kind string) (verdict, float64) {
		s := draw(seed)
		s.kind = cmp.Or(kind, s.kind)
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
		if loss < 0.1 {
			t.Logf("known harm: %s", report)
			return knownHarm, loss
		}
		t.Error(report)
		return harmed, loss
	}
}

func TestSheddingWaitersDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, (*situations+4)/5, chosenContentions, func(t *testing.T, seed uint64, kind string) (verdict, float64) {
		c := drawContention(seed)
		c.kind = cmp.Or(kind, c.kind)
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
		case worst >= c.unacceptableLoss():
			t.Errorf("a class has lost %.0f more calls in a hundred", 100*worst)
			return harmed, worst
		case worst > 0:
			return slightlyHarmed, worst
		default:
			return unharmed, 0
		}
	})
}
