package sim_test

// Nested calls in partitions. A failover can lose a nested Lock or Unlock, so that the new master
// has another hold count than the client. The judge applies all its rules to such a hold, and the
// two further rules of this file.

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// reentrantKinds make the locks that allow nested calls. The judge looks only at the key name.
var reentrantKinds = []func(c *redlatch.Client, name string) redlatch.Locker{
	func(c *redlatch.Client, name string) redlatch.Locker { return rlock.New(c, name) },
	func(c *redlatch.Client, name string) redlatch.Locker { return fairlock.New(c, name) },
	func(c *redlatch.Client, name string) redlatch.Locker { return fencedlock.New(c, name) },
	func(c *redlatch.Client, name string) redlatch.Locker { return rwlock.New(c, name).Read() },
	func(c *redlatch.Client, name string) redlatch.Locker { return rwlock.New(c, name).Write() },
	func(c *redlatch.Client, name string) redlatch.Locker { return grouped.New(c, name, "a", "b") },
	func(c *redlatch.Client, name string) redlatch.Locker {
		return rlock.New(c, name, rlock.Spin(rlock.ConstantSpin(tick)))
	},
	func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.New(rlock.New(c, name), rlock.New(c, name+":second"))
	},
}

const (
	maxNestedHolds = 2
	longestLoop    = 15 * time.Second
)

// withNesting gives half of the drawn shapes a caller that nests, unless their clients are quiet.
// It draws by itself, so that the seed's other draws stay the same.
func withNesting(seed uint64, draw func(*world) shape) func(*world) shape {
	return func(w *world) shape {
		s := draw(w)
		if !s.quiet {
			s.nesters = rand.New(rand.NewPCG(seed, 1)).IntN(2)
		}
		return s
	}
}

// nest runs one loop of nested calls after the other, each on the next kind of lock.
func (v *service) nest(client *redlatch.Client, firstKind uint64, rnd *rand.Rand) {
	for kind := firstKind; pause(v.life, probeEvery); kind++ {
		t := newTrusted(v, v.newName())
		t.nests = true
		l := reentrantKinds[kind%uint64(len(reentrantKinds))](client, t.key)
		v.holdAndJudge(l, t, func(t *trusted) { v.loop(l, t, rnd) })
	}
}

// loop enters and leaves a held lock until the hold is lost, or for longer than a lease. Its steps
// come sooner than a renewal, so they alone must keep the hold.
func (v *service) loop(l redlatch.Locker, t *trusted, rnd *rand.Rand) {
	lease := v.s.watchdog
	every := max(lease/time.Duration(8+rnd.IntN(20)), tick)
	end := time.Now().Add(min(lease*time.Duration(12+rnd.IntN(10))/10, longestLoop))
	for time.Now().Before(end) && pause(v.life, every) && t.hold.Err() == nil {
		if n := len(t.nested); n == 0 || n < maxNestedHolds && rnd.IntN(2) == 0 {
			v.enter(l, t)
		} else {
			v.leave(t, rnd.IntN(4) == 0)
		}
	}
	for len(t.nested) > 0 {
		v.leave(t, false)
	}
}

func (v *service) enter(l redlatch.Locker, t *trusted) {
	// The new hold's context must outlast the outer hold, which may be unlocked first.
	inner, err := l.Lock(context.WithoutCancel(t.hold.Context()), redlatch.WithWait(time.Second))
	if err != nil {
		return
	}
	if t.hold.Err() != nil { // then the call may have taken the lock anew
		_ = inner.Unlock(v.life)
		return
	}
	v.s.locked(func() {
		t.nested = append(t.nested, inner)
		v.s.counts["nested locks"]++
	})
}

// leave unlocks the innermost or the outermost hold.
func (v *service) leave(t *trusted, outermost bool) {
	last := len(t.nested) - 1
	leaving := t.nested[last]
	v.s.locked(func() {
		if t.nested = t.nested[:last]; outermost {
			leaving, t.hold = t.hold, leaving
		}
	})
	_ = leaving.Unlock(v.life) // the judge looks at the remaining holds
}

// noteRelease shows a hold to the judge once more, after its last Unlock.
func (s *site) noteRelease(t *trusted) {
	t.released = true
	if !slices.Contains(s.holds, t) {
		s.holds = append(s.holds, t)
	}
}

// judgeNestedWrite applies the rule unconfirmedTrust. A renewal may pass without a copy if WAIT
// takes 0.1 s, but a healthy replica that is near has the write by then. The rule waits until the
// client has had time to learn of that replica.
func (s *site) judgeNestedWrite(w *write) {
	settled := s.changed.IsZero() || s.isCalm(w.by, scanEvery+recoverWithin)
	wouldConfirm := func(n *node) bool { return isThere(n, w.writer) && n.distance() < tick }
	if settled && s.synced != config.SyncedSlavesOff && w.confirmations() == 0 && slices.ContainsFunc(w.lacking, wouldConfirm) {
		s.object(objection{rule: unconfirmedTrust, client: w.by, write: w},
			"%s counts until %v, before %v have that lease", w.key, w.until.Sub(s.began), w.lacking)
	}
}

// judgeNestedHold applies the rule lockStays. It also takes the excuse WriteWasNotCopied from a
// hold whose trusted lease a server has: a nested step that this server lacks must do no harm.
func (s *site) judgeNestedHold(t *trusted) {
	for _, n := range s.members {
		if t.gaps[n] == notCopied && !t.judged.IsZero() && t.keptBy(n, t.judged) {
			delete(t.gaps, n)
		}
	}
	if !t.released || !t.by.served.lasts(recoverWithin) || !t.by.arrived.lasts(recoverWithin) {
		return
	}
	s.counts["judged ends of nested calls"]++
	if t.keptBy(s.master, time.Now()) {
		s.object(objection{rule: lockStays, client: t.by, hold: t}, "%s is still at %v after its last Unlock", t.key, s.master)
	}
}

// nestingEachKind gives a shape a caller for each kind of lock.
func (s shape) nestingEachKind() shape { s.nesters = len(reentrantKinds); return s }

func TestLoopsOfNestedCallsKeepTheirHolds(t *testing.T) {
	_, o := knownPartition{shape: sentinels.nestingEachKind().withLease(2 * time.Second).during(6), fault: steps()}.play(t, func(*site) {})
	require.Empty(t, o.faults)
	require.GreaterOrEqual(t, o.calls["judged ends of nested calls"], len(reentrantKinds))
}

func TestFailoverThatLosesNestedStepsLeavesOneOwnerAndThenAFreeLock(t *testing.T) {
	for name, sh := range map[string]shape{
		"Sentinel": sentinels, "Cluster": cluster, "OneAddress": oneAddress.behind(cutting),
	} {
		t.Run(name, func(t *testing.T) {
			var before []*trusted
			lostSteps := 0
			promote := func(s *site) {
				s.locked(func() { before = slices.DeleteFunc(slices.Clone(s.holds), func(t *trusted) bool { return !t.nests }) })
				lostSteps = count(before, func(t *trusted) bool { return !slices.Equal(t.countsAt(s.master), t.countsAt(s.members[1])) })
				s.force(tick)
			}
			fault := steps(unlinkReplica, after(1, promote), after(2, func(s *site) { s.barriers = nil }))
			s, o := knownPartition{name, sh.nestingEachKind().withLease(12 * time.Second).during(17), fault}.play(t, func(*site) {})
			require.Empty(t, o.faults)
			require.Equal(t, s.members[1].name, s.master.name, "the replica was promoted")
			require.Positive(t, lostSteps)
			require.Len(t, before, len(reentrantKinds))
			for _, hold := range before {
				require.NoError(t, hold.lost, hold.key)
			}
			require.GreaterOrEqual(t, o.calls["judged ends of nested calls"], len(reentrantKinds))
		})
	}
}

// countsAt returns the lock's fields and values at a server, which include the hold count.
func (t *trusted) countsAt(n *node) []any {
	reply, _ := n.server.Do("HGETALL", t.key)
	fields, _ := reply.([]any)
	return fields
}

func TestRulesOnNestedCallsRejectWhatTheyMust(t *testing.T) {
	forged := func(change func(*trusted)) func(*site) {
		return func(s *site) {
			s.locked(func() {
				change(s.holds[slices.IndexFunc(s.holds, func(t *trusted) bool { return t.key == s.forgery })])
			})
		}
	}
	nests := forged(func(t *trusted) { t.nests = true })
	release := forged(func(t *trusted) { t.over, t.released = true, true })
	loseStep := forged(func(t *trusted) { t.writeAt(t.writer) })
	distantReplica := func(s *site) { s.members[1].detour = 2 * farAway }
	deleteAtNewMaster := steps(unlinkReplica, loseStep, failOver, after(2, deleteForgedLock), after(2.2, endForgeryBeforeTheNextTick))
	for _, n := range []neighbour{
		{"ReplicaHasTheLease", "", sentinels, steps(forgeRenewal, nests)},
		{"TrustComesBeforeTheCopy", unconfirmedTrust, sentinels, steps(distantReplica, forgeRenewal, nests)},
		{"LockIsReleased", "", sentinels, after(2, steps(forgeGrant, nests, after(0.5, steps(deleteForgedLock, release))))},
		{"LockOutlastsItsRelease", lockStays, sentinels, after(2, steps(forgeGrant, nests, after(0.5, release)))},
		{"LostStepFreesTheLock", twoOwners, sentinels, steps(forgeGrant, nests, after(0.5, deleteAtNewMaster))},
	} {
		t.Run(n.name, func(t *testing.T) {
			_, o := knownPartition{n.name, n.shape.during(3), n.fault}.play(t, func(*site) {})
			require.Equal(t, n.breaks, ruleOf(o.faults...), o.faults)
		})
	}
}
