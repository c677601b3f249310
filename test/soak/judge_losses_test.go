//go:build unix

package soak

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These are the losses of data of which the holders in Go learn at once.
const (
	flush = "a flush"
	// With sentinels or in a cluster, a restart can also cause a failover.
	restartBehindOneAddress = "a restart without data behind one address"
)

// preventable says why a client in Go should have prevented or ended an overlap that follows a loss
// of data, or returns "". Any further fault can keep the news from the holder.
func (v *verdict) preventable(o overlap) string {
	during := span{o.first.called, min(o.first.to, o.second.to)}
	faults := slices.DeleteFunc(slices.Clone(v.broken), func(s span) bool { return !s.meets(during.from, during.to) })
	if len(faults) != 1 || inJava(o.first.owner) {
		return ""
	}
	l := v.losses[slices.IndexFunc(v.losses, func(l loss) bool { return l.meets(o.first.called, o.second.entered) })]
	switch rivalWasRunning := !inJava(o.second.owner) && v.running[processOf(o.second.owner)] < l.from; {
	case l.cause == restartBehindOneAddress && rivalWasRunning:
		return "a client that had seen the restart got it before its holder was told"
	case (l.cause == flush || l.cause == restartBehindOneAddress) && o.first.called < l.from && o.first.to > l.begun+v.lease/2:
		return "its holder was still certain of it half a lease after " + l.cause
	default:
		return ""
	}
}

func TestLossThatComesAloneExcusesOnlyTheOverlapsThatRemain(t *testing.T) {
	t.Parallel()
	const ms = int64(time.Millisecond)
	for name, c := range map[string]struct {
		cause, holder, rival string
		heldUntil            int64 // the loss is at 20, and the rival is inside from 30 to 200
		partition            bool
		wrong                int
	}{
		"a moment after a flush":         {flush, "go1", "go2", 60, false, 0},
		"long after a flush":             {flush, "go1", "java", 90, false, 1},
		"Java hears of no flush":         {flush, "java", "go2", 90, false, 0},
		"a holder that is cut off":       {flush, "go1", "go2", 90, true, 0},
		"long after a crash":             {"a crash", "go1", "go2", 90, false, 0},
		"a client that saw the restart":  {restartBehindOneAddress, "go1", "go2", 60, false, 1},
		"a new client after the restart": {restartBehindOneAddress, "go1", "go3", 60, false, 0},
		"Java soon after the restart":    {restartBehindOneAddress, "go1", "java", 60, false, 0},
		"Java long after the restart":    {restartBehindOneAddress, "go1", "java", 90, false, 1},
	} {
		records := slices.Concat(
			inside("go2", "fair", 2, 4, 90, 0, written),
			inside(c.holder, "plain", 10, c.heldUntil, 300, 0, written), inside(c.rival, "plain", 30, 200, 300, 0, written),
			[]record{{What: mended, Call: 20 * ms, Until: 21 * ms, At: 100 * ms, Loses: c.cause}},
		)
		if c.partition {
			records = append(records, record{What: mended, Call: 25 * ms, At: 100 * ms})
		}
		require.Len(t, judge(pointers(records), 100*time.Millisecond).wrong, c.wrong, name)
	}
}
