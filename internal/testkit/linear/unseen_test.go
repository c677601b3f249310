package linear_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/linear"
)

// report is a release that a client has reported.
type report struct {
	owner int
	held  bool
	tick  int
}

// excuseFor returns the call that explains an impossible history, or "".
func excuseFor(t *testing.T, m linear.Model, moments []moment, reports ...report) string {
	t.Helper()
	h := historyOf(t, moments)
	for _, r := range reports {
		h.GaveBack(r.owner, r.held, at(r.tick))
	}
	require.ErrorIs(t, h.Check(m, time.Minute), linear.ErrImpossible)
	cause, found := h.UnseenGrant(m, time.Minute)
	require.Equal(t, cause != "", found)
	return cause
}

func TestUnseenGrantExplainsOnlyWhatAFurtherHoldCan(t *testing.T) {
	for name, c := range map[string]struct {
		model   linear.Model
		moments []moment
		cause   string
	}{
		"a refusal after a failed wait": {linear.Plain, after(wait(take(2, false)), take(1, false), take(1, true)), "owner 2: acquire, waiting 1s: false"},
		"a writer that only others see": {linear.ReadWrite, after(wait(writes(2, false)), call(linear.Locked, linear.Write, 9, true),
			reads(1, false), reads(1, true)), "owner 2: acquire write, waiting 1s: false"},
		"a grant that is forced away before its reply": {linear.Fenced, []moment{
			during(0, 30, numbered(wait(take(2, true)), 5)), during(5, 10, force(true)), during(40, 45, free(2, true)),
		}, "owner 2: acquire, waiting 1s: true, token 5"},
		"two holders":                     {linear.Plain, after(wait(take(2, false)), take(1, true), take(3, true)), ""},
		"a release by a stranger":         {linear.Plain, after(wait(take(2, false)), free(1, true)), ""},
		"a failed wait of another owner":  {linear.Plain, after(wait(take(3, false)), take(1, false)), ""},
		"a refusal before the wait":       {linear.Plain, after(take(1, false), wait(take(2, false))), ""},
		"a refusal after the next grant":  {linear.Plain, after(wait(take(2, false)), take(2, true), free(2, true), take(1, false)), ""},
		"two refusals around a free lock": {linear.Plain, after(wait(take(2, false)), take(1, false), held(false), take(1, false)), ""},
		"a wait that succeeds without a forced release": {linear.Plain, []moment{
			during(0, 50, wait(take(2, true))), during(5, 10, held(true)), during(15, 20, held(false)),
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.cause, excuseFor(t, c.model, c.moments, report{2, true, 100}, report{2, false, 100}))
		})
	}
}

func TestUnseenGrantNeedsAFittingReport(t *testing.T) {
	moments := []moment{during(10, 15, wait(take(2, false))), during(20, 25, take(1, false))}
	require.NotEmpty(t, excuseFor(t, linear.Plain, moments, report{2, true, 30}))
	require.Empty(t, excuseFor(t, linear.Plain, moments))
	for name, r := range map[string]report{
		"before the call":    {2, true, 5},
		"before the refusal": {2, true, 18},
		"much later":         {2, true, 6000},
		"of another owner":   {4, true, 30},
	} {
		assert.Empty(t, excuseFor(t, linear.Plain, moments, r), name)
	}
}

func TestUnseenGrantExcusesNoLastingOrLateFault(t *testing.T) {
	const hour = 3_600_000
	failedWait := during(0, 5, wait(take(2, false)))
	for name, moments := range map[string][]moment{
		"a grant that is never given back": {
			failedWait, during(10, 15, take(1, false)), during(hour, hour+5, take(3, false)), during(2*hour, 2*hour+5, held(true)),
		},
		"a wrong refusal an hour and a hold later": {
			failedWait, during(10, 15, take(1, true)), during(20, 25, free(1, true)), during(hour, hour+5, take(4, false)),
		},
		"a release that leaves the lock held": {
			failedWait, during(10, 15, take(4, true)), during(20, 25, free(4, true)), during(30, 35, held(true)), during(40, 45, take(1, false)),
		},
	} {
		assert.Empty(t, excuseFor(t, linear.Plain, moments), name)
		assert.Empty(t, excuseFor(t, linear.Plain, moments, report{2, true, 18}, report{2, true, 3 * hour}), name)
		assert.Empty(t, excuseFor(t, linear.Plain, moments, report{2, false, 18}), name)
	}
}
