//go:build unix

package soak

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/semaphore"
)

// journey is what has become of a ticket.
type journey struct {
	made    *record
	redeems int64   // when the first call with it began
	resumed []int64 // when
}

func (v *verdict) follow(r *record) {
	if r.What != detached && r.What != redeems && r.What != resumed {
		return
	}
	j := v.tickets[r.Text]
	if j == nil {
		j = &journey{redeems: math.MaxInt64}
		v.tickets[r.Text] = j
	}
	switch r.What {
	case detached:
		j.made = r
	case redeems:
		j.redeems = min(j.redeems, r.At)
	default:
		j.resumed = append(j.resumed, r.At)
	}
}

// judgeTickets also makes a section of each: until it is used, nobody else may have its place.
func (v *verdict) judgeTickets(b *book) {
	for text, j := range v.tickets {
		r := j.made
		v.resumed += len(j.resumed)
		if len(j.resumed) > 1 && !v.lost(r.Call, slices.Max(j.resumed)) {
			v.fail("%s: the ticket %s was resumed %d times", r.Lock, text, len(j.resumed))
		}
		own := &section{owner: "a ticket of " + r.Worker, called: r.Call, entered: r.At, from: r.At, to: min(r.Until, j.redeems)}
		b.byLock[r.Lock] = append(b.byLock[r.Lock], own)
	}
}

// judgePlaces excuses a holder too many if data was lost since the first of them has asked.
func (v *verdict) judgePlaces(b *book) {
	for _, name := range slices.Sorted(maps.Keys(room)) {
		var open []*section
		for _, s := range b.byLock[name] {
			v.countPermit(name, s)
			if s.from > s.to {
				continue
			}
			open = append(slices.DeleteFunc(open, func(o *section) bool { return o.to < s.from }), s)
			if len(open) <= room[name] {
				continue
			}
			first := slices.MinFunc(open, func(a, b *section) int { return cmp.Compare(a.called, b.called) })
			if !v.excuseOverlap(first.called, s.entered, open...) {
				v.fail("%s has room for %d, and %d were certain of it at a time: %v", name, room[name], len(open), open)
			}
		}
	}
}

func (v *verdict) countPermit(name string, s *section) {
	if room[name] == 1 || s.left == 0 {
		return
	}
	v.permits++
	if inJava(s.owner) {
		v.javaPermits++
	}
}

// requireWhole takes all that a place has, when nobody else wants it any more.
func (n *nemesis) requireWhole(ctx context.Context, p place) {
	take := p.acquire
	if s, is := p.tickets.(*semaphore.Expirable); is {
		_, setErr := s.TrySetPermits(ctx, permits) // the last fault may have lost it
		total, err := s.TotalPermits(ctx)
		if setErr != nil || err != nil {
			n.Errorf("the total of %s is not known: %v, %v", p.name, setErr, err)
		}
		n.Logf("%s has %d of its %d permits", p.name, total, permits)
		if n.cluster == nil || !n.hasLost { // a slot that moves can lose one of the two keys
			assert.True(n, total == permits || total < permits && p.name == sharedPermits, "the total of %s", p.name)
		}
		if total <= 0 {
			return
		}
		take = goAcquire(s.Permits(total))
	}
	h, err := take(ctx, forever, 0)
	if assert.NoError(n, err, p.name) {
		_ = h.Unlock(n.Context()) // if it is late, the client ends it before it closes
	}
}

// deleteSemaphores deletes their counters, which would stay.
func (n *nemesis) deleteSemaphores() {
	for _, name := range []string{sharedPermits, goPermits} {
		n.masterOf(n.TB, name).Do(n.TB, "DEL", name, config.Suffixed(name, "timeout"))
	}
}

func TestJudgeCountsPermitsAndTickets(t *testing.T) {
	t.Parallel()
	const ms = int64(time.Millisecond)
	holder := func(worker, place string, from int64) []record {
		return inside(worker, place, from, 50, 90, 0, unwritten)
	}
	ticket := func(what what, at int64) record {
		return record{What: what, Worker: "a", Lock: "travel:plain", Text: "ticket", Call: at * ms, At: at * ms, Until: 90 * ms}
	}
	two, loss := slices.Concat(holder("a", goPermits, 10), holder("b", goPermits, 20)), record{What: mended, Call: 25 * ms, At: 26 * ms, Loses: "a crash"}
	for name, test := range map[string]struct {
		records []record
		wrong   string
	}{
		"as many as permits":    {two, ""},
		"one more":              {slices.Concat(two, holder("c", goPermits, 30)), "has room for 2"},
		"one more after a loss": {slices.Concat(two, holder("c", goPermits, 30), []record{loss}), ""},
		"beside a ticket":       {append(holder("b", "travel:plain", 20), ticket(detached, 10)), "has room for 1"},
		"after its use":         {append(holder("b", "travel:plain", 20), ticket(detached, 10), ticket(redeems, 15), ticket(resumed, 20)), ""},
		"resumed twice":         {[]record{ticket(detached, 10), ticket(resumed, 20), ticket(resumed, 30)}, "resumed 2 times"},
	} {
		v := judge(pointers(test.records), 100*time.Millisecond)
		if test.wrong == "" {
			require.Empty(t, v.wrong, name)
			continue
		}
		require.Len(t, v.wrong, 1, name)
		require.Contains(t, v.wrong[0], test.wrong, name)
	}
}
