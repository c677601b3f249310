package topology

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each combination of the facts fits exactly one row. In a row, y is true, n is false, and - is
// either.
func TestPlanOfACheckFollowsFromTheFacts(t *testing.T) {
	t.Parallel()
	rows := []struct {
		// In this order: tls, grantsPause, slowHandshakes, replicaMissing, awaited, leadsElsewhere.
		facts string
		want  checkPlan
		why   string
	}{
		{"n-----", checkQuickly, "without TLS, a check is cheap"},
		{"yy----", checkQuickly, "the successor must be found within the pause"},
		{"ynny--", checkQuickly, "the missing replica may be the successor"},
		{"ynnn--", checkPatiently, "a late reply must not waste the handshake"},
		{"ynyy--", checkPatiently, "a missing replica forbids a delay"},
		{"ynyny-", checkPatiently, "requests wait for the check"},
		{"ynynny", checkPatiently, "futile dials would postpone the check forever"},
		{"ynynnn", checkLater, "nothing needs the check now"},
	}
	const facts = 6
	for combination := range 1 << facts {
		is := func(fact int) bool { return combination>>fact&1 == 1 }
		f := checkFacts{
			tls: is(0), grantsPause: is(1), slowHandshakes: is(2), replicaMissing: is(3), awaited: is(4), leadsElsewhere: is(5),
		}
		fitting := 0
		for _, row := range rows {
			fits := true
			for fact, letter := range row.facts {
				fits = fits && (letter == '-' || (letter == 'y') == is(fact))
			}
			if fits {
				fitting++
				require.Equal(t, row.want, f.plan(), "%+v: %s", f, row.why)
			}
		}
		require.Equal(t, 1, fitting, "%+v", f)
	}
}
