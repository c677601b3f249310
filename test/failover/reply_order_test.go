package failover_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// The ways in which the subject of a race gets its grant.
const (
	byFirstGrant = "first grant"
	byReentry    = "re-entry"
	byMultiLock  = "multi-lock"
	byHandOff    = "hand-off"
	byTicket     = "ticket"
)

// race is a history in which two owners of one client, the subject and its rival, ask for a lock
// that is deleted once. Their requests take two connections, so either can overtake the other.
type race struct {
	way, kind string
	// steps has one letter for each step:
	//
	//	P     Prepare the subject's way: take an outer hold, queue for a hand-off, or make a ticket.
	//	U     Unlock the oldest hold that P has taken.
	//	S, R  The subject or the rival asks. The request runs, but its reply is held up.
	//	Z, Q  The subject or the rival asks, but the request is held up.
	//	s, r  The subject's or the rival's request or reply goes on.
	//	X     The rival unlocks.
	//	D     The lock is deleted.
	steps string
}

// raceRun is the state of one run of a race.
type raceRun struct {
	race
	*fixture.Fixture
	lock, rivalsLock redlatch.Locker
	calls            sync.WaitGroup
	heldUp           map[rune]chan struct{} // by the step that lets the request or reply go on
	prepared         []*redlatch.Hold
	ticket           string

	mu      sync.Mutex                // guards the fields below
	latest  map[string]*redlatch.Hold // the last hold of "subject", "rival" and "outer"
	pending int                       // counts the calls that have not returned
	all     []*redlatch.Hold
}

func (r race) run(t *testing.T) {
	t.Run(fmt.Sprint(r.way, ", ", r.kind, ", ", r.steps), func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, func(t *testing.T) {
			run := r.begin(t)
			for _, step := range r.steps {
				run.do(step)
				time.Sleep(7 * time.Millisecond)
				run.judge()
			}
			run.calls.Wait()
			time.Sleep(100 * time.Millisecond)
			run.judge()
			for _, hold := range slices.Backward(run.all) {
				_ = hold.Unlock(t.Context()) // the hold may be lost or unlocked
			}
			time.Sleep(time.Second)
			require.Zero(t, run.Server.Do(t, "EXISTS", fixture.LockName).Int(), "the lock stays after all have unlocked")
		})
	})
}

func (r race) begin(t *testing.T) *raceRun {
	// With a replica, a re-entry and a first grant take different connections. Without a replica, a
	// request takes the second connection while the first is in use.
	newFixture := fixture.New
	if r.way == byReentry {
		newFixture = fixture.NewReplicated
	}
	f := newFixture(t, func(c *config.Config) { c.HandOffWindow = time.Minute })
	f.IsFree(f.Lock()) // opens the synchronous connection
	time.Sleep(time.Millisecond)
	kinds := fixture.EveryKind()
	rivalsKind := r.kind
	if r.kind == "read" {
		rivalsKind = "write"
	}
	run := &raceRun{
		race: r, Fixture: f, lock: kinds[r.kind](f.Client, fixture.LockName), rivalsLock: kinds[rivalsKind](f.Client, fixture.LockName),
		heldUp: map[rune]chan struct{}{'s': make(chan struct{}), 'r': make(chan struct{})}, latest: make(map[string]*redlatch.Hold),
	}
	if r.way == byMultiLock { // the rival's lock is neither the first nor the last member
		fixture.AwaitColocation(t, f.Client)
		run.lock = multilock.New(rlock.New(f.Client, "a"), run.lock, rlock.New(f.Client, "z"))
	}
	return run
}

func (r *raceRun) do(step rune) {
	switch step {
	case 'P':
		r.prepare()
	case 'U':
		r.unlockPrepared()
	case 'S':
		r.Relay.Next(redistest.SendsScript(), redistest.HoldReply(r.heldUp['s']))
		r.askAsSubject()
	case 'Z':
		r.Relay.Next(redistest.SendsScript(), redistest.HoldRequest(r.heldUp['s']))
		r.askAsSubject()
	case 'R':
		r.Relay.Next(redistest.SendsScript(), redistest.HoldReply(r.heldUp['r']))
		r.askAsRival()
	case 'Q':
		r.Relay.Next(redistest.SendsScript(), redistest.HoldRequest(r.heldUp['r']))
		r.askAsRival()
	case 's', 'r':
		close(r.heldUp[step])
	case 'X':
		r.mu.Lock()
		defer r.mu.Unlock()
		r.unlock(r.latest["rival"])
	case 'D':
		r.Server.Do(r, "DEL", fixture.LockName)
	}
}

func (r *raceRun) as(thread int64) context.Context { return redlatch.WithThreadID(r.Context(), thread) }

// start runs a call in the background, and records its hold as the last one of who.
func (r *raceRun) start(who string, call func() (*redlatch.Hold, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending++
	r.calls.Go(func() {
		hold, err := call()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.pending--
		if err == nil {
			r.latest[who], r.all = hold, append(r.all, hold)
		}
		if err == nil && who == "outer" {
			r.prepared = append(r.prepared, hold)
		}
	})
}

func (r *raceRun) unlock(hold *redlatch.Hold) {
	if hold != nil {
		r.calls.Go(func() { _ = hold.Unlock(r.Context()) }) // the hold may be lost
	}
}

func (r *raceRun) unlockPrepared() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.prepared) > 0 {
		r.unlock(r.prepared[0])
	}
}

func (r *raceRun) prepare() {
	if r.way == byTicket {
		if hold, err := fixture.EveryKind()[r.kind](r.Other, fixture.LockName).TryLock(r.Context()); err == nil {
			r.ticket, err = hold.Detach(r.Context(), time.Hour)
			require.NoError(r, err)
		}
		return
	}
	r.start("outer", func() (*redlatch.Hold, error) { return r.lock.TryLock(r.as(7)) })
	if r.way == byHandOff {
		time.Sleep(time.Millisecond)
		r.start("subject", func() (*redlatch.Hold, error) { return r.lock.Lock(r.as(9), redlatch.WithWait(300*time.Millisecond)) })
	}
}

func (r *raceRun) askAsSubject() {
	switch r.way {
	case byHandOff:
		r.unlockPrepared()
	case byTicket:
		r.start("subject", func() (*redlatch.Hold, error) { return r.lock.(redlatch.TicketLocker).Resume(r.Context(), r.ticket) })
	default:
		r.start("subject", func() (*redlatch.Hold, error) { return r.lock.TryLock(r.as(7)) })
	}
}

func (r *raceRun) askAsRival() {
	r.start("rival", func() (*redlatch.Hold, error) { return r.rivalsLock.TryLock(r.as(8)) })
}

// judge compares the holds with each other, and with Redis.
func (r *raceRun) judge() {
	r.mu.Lock()
	defer r.mu.Unlock()
	valid := make(map[redlatch.Owner]bool)
	for _, hold := range r.all {
		if hold.Err() == nil {
			valid[hold.Owner()] = true
		}
	}
	require.LessOrEqual(r, len(valid), 1, "two owners have valid holds")
	if r.pending > 0 { // Redis may list an owner for a call that has not returned
		return
	}
	for who, hold := range r.latest {
		if !valid[hold.Owner()] && isLost(hold) {
			require.False(r, r.lists(hold.Owner()), "the %s has lost a lock that Redis has", who)
		}
	}
	if subject := r.latest["subject"]; r.way == byReentry && subject != nil && subject.Err() == nil && slices.ContainsFunc(r.prepared, isLost) {
		require.True(r, r.lists(subject.Owner()), "a re-entry has succeeded after its owner's loss, without the lock")
	}
}

func isLost(hold *redlatch.Hold) bool {
	select {
	case <-hold.Lost():
		return true
	default:
		return false
	}
}

// lists reports whether the lock's hash names the owner.
func (r *raceRun) lists(owner redlatch.Owner) bool {
	return strings.Contains(strings.Join(r.Server.Do(r, "HKEYS", fixture.LockName).Texts(), " "), owner.String())
}

// randomRace shuffles the steps of three actors, each of which keeps its own order.
func randomRace(random *rand.Rand, way string) race {
	oneOf := func(all ...string) string { return all[random.IntN(len(all))] }
	r := race{way: way, kind: oneOf("plain", "fenced", "fair")}
	subject := oneOf("Ss", "Ss", "Zs")
	switch way {
	case byFirstGrant:
		r.kind = oneOf(r.kind, "grouped", "read", "write")
	case byReentry:
		r.kind = oneOf(r.kind, r.kind, "grouped")
		r.steps = oneOf("P", "PP")
		subject = subject[:1] + oneOf("", "U") + "s"
	case byMultiLock:
		r.kind = oneOf("plain", "fenced")
	case byHandOff:
		r.steps = "P"
	case byTicket: // the rival's grant can be older than the ticket
		subject = "P" + subject
	}
	actors := []string{subject, oneOf("Rr", "Qr") + oneOf("", "X"), "D"}
	for strings.Join(actors, "") != "" {
		// Late replies are the point, so the subject's reply is drawn less often.
		if i := random.IntN(len(actors)); actors[i] != "" && (actors[i] != "s" || random.IntN(4) == 0) {
			r.steps += actors[i][:1]
			actors[i] = actors[i][1:]
		}
	}
	return r
}

func TestRepliesInAnyOrderLeaveTheLockToItsTrueHolder(t *testing.T) {
	t.Parallel()
	for i, way := range []string{byFirstGrant, byReentry, byMultiLock, byHandOff, byTicket} {
		random := rand.New(rand.NewPCG(seed.Of(t), uint64(i)))
		for range size.Of(40, 600) {
			randomRace(random, way).run(t)
		}
	}
}

// The rival's request is sent first, but runs last.
func TestOvertakenGrantDisplacesNobody(t *testing.T) {
	t.Parallel()
	for _, r := range []race{
		{byFirstGrant, "plain", "QSDrs"}, {byFirstGrant, "read", "QSDrs"}, {byMultiLock, "plain", "QSDrs"},
		{byReentry, "plain", "PPQSUDrs"}, {byHandOff, "plain", "PQSDrs"}, {byTicket, "plain", "PQSDrs"},
	} {
		r.run(t)
	}
}

// The rival has come and gone before the re-entry's reply arrives.
func TestReentryThatIsOvertakenByItsOwnersLossGrantsNothing(t *testing.T) {
	t.Parallel()
	race{byReentry, "plain", "PSDRrXs"}.run(t)
}

// The rival's reply comes first, but Resume has run last.
func TestOvertakenResumeDoesNotCallItsTicketSpent(t *testing.T) {
	t.Parallel()
	race{byTicket, "plain", "RDPSrs"}.run(t)
}

// Both grants are out of date, and the overtaken call can't show that by a new grant.
func TestHoldThatOvertakesAGrantIsVerified(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		run := race{byFirstGrant, "plain", ""}.begin(t)
		for _, step := range "RDSDr" {
			run.do(step)
			time.Sleep(time.Millisecond)
		}
		run.Take(run.OtherLock())
		run.do('s')
		run.calls.Wait()
		time.Sleep(100 * time.Millisecond)
		require.Nil(t, run.latest["subject"])
		require.ErrorIs(t, run.latest["rival"].Err(), redlatch.ErrLost)
	})
}
