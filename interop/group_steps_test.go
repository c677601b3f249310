package interop

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The groups of values that the steps are about.
var groups = []string{"a b", "b c", "c d", "b", "a e", "e", "x d", "x y"}

func groupStep(owner int, call, values string, lease time.Duration) step {
	return step{owner: owner, side: slices.Index(groups, values), call: call, lease: lease}
}

// groupSteps reach every branch of the scripts. Leases are far from each other, so that it shows
// which one was set. Each call has one, because a lock object in Java remembers its last lease.
var groupSteps = []step{
	groupStep(0, callTry, "a b", time.Minute),
	groupStep(1, callTry, "b c", time.Minute),
	groupStep(1, callTry, "c d", 5*time.Minute),
	groupStep(0, callTry, "a b", 2*time.Minute),  // makes the lease longer
	groupStep(0, callTry, "a b", 10*time.Second), // does not make it shorter
	groupStep(0, callLower, "a b", 0),
	groupStep(1, callUnlock, "a b", 0), // is not the owner
	groupStep(0, callLocked, "x d", 0),
	groupStep(0, callLocked, "x y", 0),
	groupStep(0, callLower, "a b", 0),
	groupStep(0, callUnlock, "a b", 0), // frees it; the hash stays
	groupStep(0, callUnlock, "a b", 0), // once too often
	groupStep(0, callTry, "b", shortLease),
	groupStep(1, callAwaitExpiry, "b", 0),
	groupStep(1, callTry, "b", time.Minute), // replaces what the other owner has left
	groupStep(0, callUnlock, "b", 0),        // too late
	groupStep(0, callForce, "b", 0),
	groupStep(1, callUnlock, "b", 0), // after the force-unlock
	groupStep(0, callTry, "a e", time.Minute),
	groupStep(1, callForce, "e", 0), // takes one of two values away
	groupStep(0, callUnlock, "a e", 0),
	groupStep(1, callUnlock, "c d", 0), // the last values take the hash with them
	groupStep(1, callUnlock, "c d", 0),
}

// groupOutcome is an outcome with the fields of the hash.
type groupOutcome struct {
	answer   string
	messages []string
	fields   map[string]string
	ends     map[string]time.Duration // of the fields that are times
	ttl      time.Duration
	age      time.Duration
}

// groupDifferences are meant. Each removes from the outcomes of both languages what may differ.
var groupDifferences = []struct {
	what, why string
	remove    func(s step, o *groupOutcome)
}{
	{
		"Redlatch publishes a 1 before the 0",
		"all values share a channel, and for a 0 a JVM wakes a single waiter, which may wait for another value",
		func(_ step, o *groupOutcome) {
			o.messages = slices.DeleteFunc(o.messages, func(m string) bool { return strings.HasSuffix(m, " 1") })
		},
	},
	{
		"Redisson publishes when a release only lowers the count, and Redlatch does not",
		"nothing became free, so a waiter would wake in vain",
		func(s step, o *groupOutcome) {
			if s.call == callLower {
				o.messages = o.messages[:0]
			}
		},
	},
	{
		"Redlatch removes what an earlier owner has left beside a value",
		"a hash in steady use would collect it for ever, and Redisson would count on from it if that owner came back",
		func(_ step, o *groupOutcome) {
			for field := range o.fields {
				if value, of, more := strings.Cut(field, ":"); more && !strings.HasPrefix(of, o.fields[value]+":") {
					delete(o.fields, field)
					delete(o.ends, field)
				}
			}
			if len(o.fields) == 0 { // what was left alone kept the hash
				o.ttl = 0
			}
		},
	},
	{
		"a release in vain publishes in Redisson when the hash is gone, in Redlatch when it frees the rest of the group",
		"a waiter for what ended by itself wakes by itself, and somebody may wait for what a release frees",
		func(_ step, o *groupOutcome) {
			if o.answer == errNotHeld.Error() {
				o.messages = o.messages[:0]
			}
		},
	},
}

// groupsStepAlike runs the steps with owners of each language, and of both, and compares the
// outcomes.
func groupsStepAlike(t *testing.T, on *topology) {
	r := newProgramRunner(t, on, textCodec)
	p := program{steps: groupSteps}
	for _, values := range groups {
		p.kinds = append(p.kinds, group(strings.Fields(values)...))
	}
	run := func(owners string, inJava func(owner int) bool) (outcomes []groupOutcome) {
		for i, o := range r.run(t, p, r.participants(t, p, lockName+":"+owners, inJava)) {
			g := newGroupOutcome(t, o)
			for _, d := range groupDifferences {
				d.remove(p.steps[i], &g)
			}
			outcomes = append(outcomes, g)
		}
		return outcomes
	}
	java := run("Java", func(int) bool { return true })
	for owners, inJava := range map[string]func(owner int) bool{
		"Go":          func(int) bool { return false },
		"Go and Java": func(owner int) bool { return owner == 1 },
		"Java and Go": func(owner int) bool { return owner == 0 },
	} {
		for i, got := range run(owners, inJava) {
			want, where := java[i], fmt.Sprintf("%s differs from Java in step %d, %s", owners, i+1, p.describe(p.steps[i]))
			// The runs look at the times at different moments.
			tolerance := float64(usualTTL + max(want.age, got.age))
			for field, end := range want.ends {
				require.InDelta(t, end, got.ends[field], tolerance, "%s: %s", where, field)
			}
			require.InDelta(t, want.ttl, got.ttl, tolerance, where)
			want.ends, want.ttl, want.age, got.ends, got.ttl, got.age = nil, 0, 0, nil, 0, 0
			require.Equal(t, want, got, where)
		}
	}
	t.Logf("%d steps, alike but for %d differences on purpose", len(groupSteps), len(groupDifferences))
}

// groupMark follows an owner of Redlatch in its fields, and identifies the group.
var groupMark = regexp.MustCompile("(<owner .>):[A-Za-z0-9+/]{22}")

func newGroupOutcome(t *testing.T, o outcome) groupOutcome {
	t.Helper()
	require.Subset(t, []string{"<lock>"}, o.state.Keys())
	lock, _ := o.state.Get("<lock>")
	g := groupOutcome{answer: o.answer, messages: append([]string{}, o.messages...), ttl: lock.TTL, fields: map[string]string{}, ends: map[string]time.Duration{}}
	g.age = o.age
	for _, item := range lock.Items {
		field := groupMark.ReplaceAllString(item.Name, "$1")
		g.fields[field] = groupMark.ReplaceAllString(item.Value, "$1")
		if strings.HasSuffix(field, ":expire_time") {
			ms, err := strconv.ParseInt(item.Value, 10, 64)
			require.NoError(t, err)
			g.fields[field], g.ends[field] = "", time.UnixMilli(ms).Sub(o.state.At)
		}
	}
	return g
}
