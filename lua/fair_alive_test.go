package lua_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/luacall"
)

// The states with a foreign waiter are those that Redisson 4.9.0 was seen to leave: its watchdog
// sets a waiter's deadlines to 30 s and 330 s, and each grant takes 300 s from the second.

const life = 20 * time.Second

// poll is an attempt of a waiter whose deadline is renewed for life.
func poll(owner string) call {
	return func(s *fixture) request {
		return untyped(luacall.FairAcquire(s.fair, s.latch, owner, lease, patience, life, true, true))
	}
}

// withoutAliveKey is the same request of a user whose ACL denies the key of the renewed deadlines.
func withoutAliveKey(ask call) call {
	return with(ask, func(s *fixture) { s.fair.Alive = s.fair.Timeouts })
}

func TestFairHeadIsJudgedByItsRenewedDeadline(t *testing.T) {
	frozen := func(w state) state { return w.waiting(at(foreign, 299), at(next, 350)).renewed(at(foreign, -1)) }
	live := func(w state) state { return w.waiting(at(foreign, -270), at(next, 350)).renewed(at(foreign, 30)) }
	passed := func(w state) state { return w.waiting(at(next, 151)).renewed() }
	wakesNext, wakesLive := says{toWaiter(next)}, says{toWaiter(foreign)}
	forced := luacall.Release{Held: true, Freed: true}
	runRows(t, []row{
		{"an attempt drops a frozen head", frozen(nobody), steps{ask(next), taken}, holds(next, 1), nil},
		{"a release drops a frozen head", frozen(hadOnce), steps{fairRelease(own, 0), freed}, passed(nobody), wakesNext},
		{"a literal release drops a frozen head", frozen(hadOnce), steps{literally(own, 0), freed}, passed(nobody), wakesNext},
		{"a forced release drops a frozen head", frozen(hadOnce), steps{fairForceRelease, forced}, passed(nobody), wakesNext},
		{"a hand-off drops a frozen head", frozen(hadOnce), steps{fairHandOff(own, next), taken}, holds(next, 1), nil},
		{"a minimum hold drops a frozen head", frozen(hadOnce), steps{fairKeep(own, third), remains}, passed(holds(third, 1)), wakesNext},
		{"a frozen head takes no time from a waiter that was not behind its queue deadline",
			hadOnce.waiting(at(foreign, 299), at(next, 100)).renewed(at(foreign, -1)),
			steps{fairRelease(own, 0), freed}, nobody.waiting(at(next, 100)), wakesNext},

		{"a frozen head takes no time of the holder's lease", others.waiting(at(foreign, 90), at(next, 390)).renewed(at(foreign, -1)),
			steps{ask(own), heldFor(old)}, others.waiting(at(next, 390)).renewed(), nil},

		{"an attempt keeps a live head", live(nobody), steps{ask(next), heldFor(time.Second)}, live(nobody), nil},
		{"a release keeps a live head", live(hadOnce), steps{fairRelease(own, 0), freed}, live(nobody), wakesLive},
		{"a forced release keeps a live head", live(hadOnce), steps{fairForceRelease, forced}, live(nobody), wakesLive},
		{"a hand-off keeps a live head", live(hadOnce), steps{fairHandOff(own, next), heldFor(0)}, live(hadOnce), nil},
		{"a refusal says when that deadline passes", live(hadOnce), steps{ask(next), heldFor(30 * time.Second)}, live(hadOnce), nil},
		{"but asks for no retry before the queue deadline", others.waiting(at(next, 60)).renewed(at(next, 3)),
			steps{ask(own), heldFor(time.Minute)}, others.waiting(at(next, 60)).renewed(at(next, 3)), nil},
		{"the repair keeps a live head without a queue deadline", nobody.waiting(waiter{foreign, never}).renewed(at(foreign, 30)),
			steps{ask(own), heldFor(time.Second)}, nobody.waiting(at(foreign, 5)).renewed(at(foreign, 30)), nil},
		{"the grant to a head that has outlived its queue deadline gives those behind it their time again", live(nobody),
			steps{ask(foreign), takenBefore(next)}, holds(foreign, 1).waiting(at(next, 620)).renewed(), nil},
	})
}

func TestFairAttemptRenewsItsDeadline(t *testing.T) {
	held := holds(third, 1).lasting(old)
	runRows(t, []row{
		{"when it joins", held, steps{poll(own), heldFor(old)}, held.waiting(at(own, 150)).renewed(at(own, 20)), nil},
		{"in the middle of the queue", held.waiting(at(next, 60), at(own, 70)).renewed(at(own, 3)),
			steps{poll(own), heldFor(time.Minute)}, held.waiting(at(next, 60), at(own, 70)).renewed(at(own, 20)), nil},
		{"for no longer than the lease and its wait", held, steps{enqueue(own), heldFor(old)},
			held.waiting(at(own, 150)).renewed(at(own, 150)), nil},
		{"not if it does not wait", held, steps{ask(own), heldFor(old)}, held.renewed(), nil},
		{"and stays behind a renewed head for older clients", held.waiting(at(foreign, 330), at(own, -60)).renewed(at(foreign, 30)),
			steps{poll(own), heldFor(old)},
			held.waiting(at(foreign, 330), at(own, 380)).renewed(at(foreign, 30), at(own, 20)), nil},
		{"as the head that has missed its renewals, and keeps its place", held.waiting(at(own, 60), at(next, 110)).renewed(at(own, -30)),
			steps{poll(own), heldFor(old)}, held.waiting(at(own, 60), at(next, 110)).renewed(at(own, 20)), nil},
		{"after an outage, when those ahead have missed theirs too",
			nobody.waiting(at(next, 60), at(own, 110)).renewed(at(next, -30), at(own, -30)),
			steps{poll(own), taken, poll(next), heldFor(lease)}, holds(own, 1).waiting(at(next, 80)).renewed(at(next, 20)), nil},
		{"or needs not, if it gets a hand-off", hadOnce.waiting(at(next, 60)).renewed(at(next, -30)),
			steps{fairHandOff(own, next), taken}, holds(next, 1), nil},
	})
}

func TestNoRenewedDeadlineStaysBehind(t *testing.T) {
	two := others.waiting(at(own, 60), at(next, 110)).renewed(at(own, 20), at(next, 20))
	runRows(t, []row{
		{"of a waiter that leaves", two, steps{leave(next), one}, others.waiting(at(own, 60)).renewed(at(own, 20)), nil},
		{"that an older client has left, after an attempt", nobody.renewed(at(foreign, -300)), steps{ask(own), taken}, holds(own, 1), nil},
		{"that an older client has left, after a release", hadOnce.renewed(at(foreign, -300)), steps{fairRelease(own, 0), freed}, nobody, nil},
		{"of a waiter without a place",
			state{fields: others.fields, ttl: old, queue: []string{own}, deaths: two.deaths, alive: two.alive},
			steps{ask(own), heldFor(old)}, others.waiting(at(own, 60)).renewed(at(own, 20)), nil},
		{"but other data does", nobody.renewed(at("a member", 1)), steps{ask(own), taken, fairRelease(own, 0), freed},
			nobody.renewed(at("a member", 1)), nil},
	})
}

func TestFairScriptsWithoutTheAliveKeyJudgeByQueueDeadlines(t *testing.T) {
	given := others.waiting(at(next, 60)).renewed(at(next, -1))
	runRows(t, []row{
		{"and renew nothing", given, steps{withoutAliveKey(poll(own)), heldFor(time.Minute), withoutAliveKey(poll(own)), heldFor(time.Minute)},
			others.waiting(at(next, 60), at(own, 110)).renewed(at(next, -1)), nil},
		{"and leave no waiter", hadOnce.waiting(at(third, -1), at(next, 60)),
			steps{withoutAliveKey(fairRelease(own, 0)), freed, withoutAliveKey(poll(next)), taken}, holds(next, 1), says{toWaiter(next)}},
	})
}

// A poll that only read went on in these states, so a poll that renews must not fail in them.
func TestFairWaitGoesOnWhileTheServerRefusesWrites(t *testing.T) {
	conn := startRedis(t)
	queued := others.waiting(at(next, 60), at(own, 110))

	s := newFixture(t, conn, "PUBLISH", "without-replicas")
	missed := queued.renewed(at(next, -30), at(own, -30))
	s.set(t, missed)
	s.do(t, "CONFIG", "SET", "min-replicas-to-write", "1")
	s.run(t, steps{poll(own), heldFor(time.Minute), poll(next), heldFor(old)})
	s.do(t, "CONFIG", "SET", "min-replicas-to-write", "0")
	s.requireState(t, missed)

	s = newFixture(t, conn, "PUBLISH", "without-memory")
	s.set(t, queued.renewed(at(own, 1)))
	s.do(t, "CONFIG", "SET", "maxmemory", "1")
	s.run(t, steps{poll(own), heldFor(time.Minute)})
	s.do(t, "CONFIG", "SET", "maxmemory", "0")
	s.requireState(t, queued.renewed(at(own, 20)))
}

func TestFairLockIgnoresAnAliveKeyOfAnotherType(t *testing.T) {
	s := newFixture(t, startRedis(t), "PUBLISH", "lock")
	s.do(t, "SET", s.fair.Alive, "data")
	s.run(t, steps{poll(own), taken, poll(next), heldFor(lease), fairRelease(own, 0), freed, poll(next), taken, fairRelease(next, 0), freed})
	require.Equal(t, map[string]string{s.fair.Alive: "string"}, s.keys(t))
}
