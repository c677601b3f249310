package leases_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	// watchdog is short, because clients ping while virtual time passes.
	watchdog = 6 * time.Second
	// timeout is how long a client waits for a reply.
	timeout = lag
	// steps is the length of a sequence.
	steps = 40
)

// delays are those of requests and of replies.
var delays = []time.Duration{0, 5 * time.Millisecond, 40 * time.Millisecond}

// sequence is a number of random steps with one lock, which two processes use.
type sequence struct {
	*testing.T
	kind
	random  *rand.Rand
	seed    uint64
	began   time.Time
	log     []string
	reached *tally

	servers   []*redistest.Server
	relays    []*redistest.Relay // all clients of a server go through its relay
	processes [2]process

	theme       theme
	drift       float64       // the clients' DriftMargin
	maxHold     time.Duration // the clients' MaxHold
	clockMargin time.Duration // 0 for the default
	hasFaults   bool

	hadFault  bool
	down      int       // the server that is down, or -1
	troubled  time.Time // when the last fault or outage has ended
	slowUntil time.Time // until then a client may give up a slow connection, and repeat a request
	owners    []*owner
	taken     int // counts the holds
	waiters   []*waiter
	tickets   []*ticket
	minHold   promise // the longest minimum hold of any owner
	goroutine sync.WaitGroup
	calls     chan func() // for the goroutine that makes all calls, because others could not re-enter
}

func newSequence(t *testing.T, k kind, seed uint64, stream int, reached *tally) *sequence {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, uint64(stream))) //nolint:gosec // stream is not negative
	s := &sequence{T: t, kind: k, random: random, seed: seed, began: time.Now(), reached: reached, down: -1}
	s.theme = k.themes()[stream%len(k.themes())]
	s.drift = oneOf(s, config.DefaultDriftMargin, 0.05)
	s.maxHold = oneOf(s, 0, 0, 0, 0, 0, 2*watchdog)
	s.clockMargin = oneOf(s, 0, 0, 200*time.Millisecond)
	// After a fault, two holds of one owner of a RedLock could have different majorities.
	s.hasFaults = s.chance(2) && (k.spare == 0 || k.reentry == notDrawn)
	for range k.members[len(k.members)-1].server + 1 {
		server := redistest.Start(t)
		relay := redistest.NewRelay(t, server)
		s.servers = append(s.servers, server)
		s.relays = append(s.relays, relay)
		for i := range s.processes {
			s.processes[i] = append(s.processes[i], fixture.Observed(t, relay.URL(), s, fixture.Hasty, s.configure))
		}
	}
	s.note("DriftMargin %v, MaxHold %v, ClockMargin %v", s.drift, s.maxHold, s.clockMargin)
	return s
}

func (s *sequence) configure(c *config.Config) {
	c.LockWatchdogTimeout = watchdog
	c.Timeout = timeout
	c.DriftMargin = s.drift
	c.MaxHold = s.maxHold
	c.FallbackPoll = watchdog
	c.HandOffWindow = time.Minute // or hardly any hold would be short enough for a hand-off
}

// Observe is called by the clients.
func (s *sequence) Observe(e redlatch.Event) {
	if e.Kind == redlatch.EventHandedOff {
		s.reach("hand-off")
	}
}

func (s *sequence) run() {
	s.Cleanup(s.goroutine.Wait) // the test's context has ended by then
	s.calls = make(chan func())
	defer close(s.calls)
	s.goroutine.Go(func() {
		for call := range s.calls {
			call()
		}
	})
	for range steps {
		s.step()
	}
	// Few holds reach their MaxHold between the steps.
	hasLimit := func(h *hold) bool { return h.limit != (promise{}) }
	for end := time.Now().Add(3 * watchdog); left(end) > 0 && slices.ContainsFunc(s.holds(), hasLimit); {
		s.sleep(watchdog)
	}
}

// reach counts a situation, for all kinds and for this kind.
func (s *sequence) reach(situation string) { s.reached.add(situation, s.name+": "+situation) }

func oneOf[T any](s *sequence, all ...T) T { return all[s.random.IntN(len(all))] }

// chance is true once in n times.
func (s *sequence) chance(n int) bool { return s.random.IntN(n) == 0 }

// between draws whole milliseconds.
func (s *sequence) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(s.random.Int64N(int64(most-least)))).Truncate(time.Millisecond)
}

func (s *sequence) note(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf("%8.3f  ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

func (s *sequence) fail(format string, args ...any) {
	s.note(format, args...)
	s.Fatalf("\n%s\nto repeat: REDLATCH_SEED=%d go test -count 10 -run '%s$' ./test/leases",
		strings.Join(s.log, "\n"), s.seed, strings.ReplaceAll(s.Name(), "/", "$/^"))
}

func (s *sequence) holds() (all []*hold) {
	for _, o := range s.owners {
		all = append(all, o.holds...)
	}
	return all
}

func (h *hold) describe(what string) string { return fmt.Sprintf("%s of hold %d", what, h.number) }

// call runs one call of the library, perhaps with a fault, and keeps looking at the holds until the
// clients have resolved all requests. The delays differ from call to call, so that a lease shows
// from when it was counted.
func (s *sequence) call(parent context.Context, what string, f func(context.Context) error) call {
	requests, replies := oneOf(s, delays...), oneOf(s, delays...)
	for _, relay := range s.relays {
		relay.Delay(requests, replies)
	}
	s.note("%s, with delays of %v and %v", what, requests, replies)
	c := call{began: time.Now(), delay: requests, trust: s.leastTrust}
	c.disturbed = c.began.Before(s.slowUntil) || s.outages && s.isTroubled()
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	defer cancel()
	if s.hasFaults && s.chance(3) {
		c.disturbed = true
		end := s.disturb(cancel, requests+replies)
		defer end()
	}
	done := make(chan error, 1)
	s.calls <- func() { done <- f(ctx) }
	for pause := time.Millisecond; len(done) == 0 || s.inDoubt(); pause = min(2*pause, 16*time.Millisecond) {
		if time.Since(c.began) > time.Minute {
			s.fail("the call or its clean-up does not end")
		}
		time.Sleep(pause)
		s.look()
	}
	c.err = <-done
	c.ended = time.Now()
	if c.err != nil {
		s.note("    %v", c.err)
	}
	return c
}

func (s *sequence) isTroubled() bool { return s.down >= 0 || time.Since(s.troubled) < 2*watchdog }

func (s *sequence) inDoubt() bool {
	for _, p := range s.processes {
		for server, client := range p {
			if server != s.down && client.Stats().InDoubt > 0 {
				return true
			}
		}
	}
	return false
}

// disturb arranges a fault for the call that begins now. The caller must call end after that call.
func (s *sequence) disturb(cancel func(), roundTrip time.Duration) (end func()) {
	s.hadFault = true
	relay, late := oneOf(s, s.relays...), make(chan struct{})
	delay := s.between(timeout/2, 2*timeout)
	time.AfterFunc(delay, func() { close(late) })
	faults := []struct {
		name   string
		action redistest.Action
	}{
		{"no script is disturbed", redistest.Pass()},
		{"a reply is lost", redistest.LoseReply()},
		{"a request is cut off", redistest.CutRequest()},
		{"a request is refused", redistest.AnswerError("LOADING Redis is loading the dataset in memory")},
		{fmt.Sprint("a reply takes ", delay), redistest.HoldReply(late)},
		{fmt.Sprint("a request takes ", delay), redistest.HoldRequest(late)},
	}
	fault := oneOf(s, faults...)
	s.note("    %s", fault.name)
	strike(relay, fault.action, func() {})
	if fault.action == redistest.Pass() || s.chance(2) {
		patience := s.between(0, roundTrip+time.Millisecond) + time.Microsecond
		s.note("    the caller gives up after %v", patience)
		time.AfterFunc(patience, cancel)
	}
	return func() {
		relay.OnRequest(nil)
		s.await(late)
		s.troubled = time.Now()
		for _, o := range s.owners { // the fault may have hit a renewal, which is repeated
			for reads, due := range o.due {
				o.due[reads] = latest(due, s.troubled.Add(watchdog/3))
			}
		}
	}
}

// strike gives the relay's next script an action, and then calls struck. Unlike a trap of the
// relay, it can be withdrawn.
func strike(relay *redistest.Relay, action redistest.Action, struck func()) {
	done := false
	relay.OnRequest(func(command []string) redistest.Action {
		if done || !redistest.SendsScript()(command) {
			return redistest.Pass()
		}
		done = true
		struck()
		return action
	})
}

// await keeps looking at the holds until a channel is closed.
func (s *sequence) await(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(50 * time.Millisecond):
			s.look()
		}
	}
}

// settle ends a step: it judges all promises, and unlocks the holds that are lost.
func (s *sequence) settle() {
	for _, h := range s.holds() {
		s.spareIfShort(h)
	}
	s.judge()
	s.unlockLost()
}

func (s *sequence) spareIfShort(h *hold) {
	if left(h.ValidUntil()) < tooShort {
		h.owner.spared = latest(h.owner.spared, time.Now().Add(watchdog))
	}
}

func (s *sequence) unlockLost() {
	s.tickets = slices.DeleteFunc(s.tickets, func(t *ticket) bool { return left(s.ends(t.claim)[0]) == 0 })
	holds := s.holds()
	if i := slices.IndexFunc(holds, func(h *hold) bool { return h.Err() != nil }); i >= 0 {
		s.reach("expiry")
		if holds[i].limit != (promise{}) {
			s.reach("MaxHold")
		}
		s.unlock(holds[i])
	}
}
