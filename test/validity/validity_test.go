// Package validity_test compares the validity of holds with their leases on the server, while
// random things happen to the locks.
package validity_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

// seedVariable makes the test repeat the one sequence of that seed, which a failure names.
const seedVariable = "REDLATCH_VALIDITY_SEED"

// REDLATCH_VALIDITY_SEQUENCES runs so many of them in place of 120.
func TestHoldsAreValidOnlyWhileTheServerProtectsThem(t *testing.T) {
	t.Parallel()
	if seed, err := strconv.ParseUint(os.Getenv(seedVariable), 10, 64); err == nil {
		runSequences(t, 50, time.Minute, func(int) uint64 { return seed }) // the times differ, so once may not do
		return
	}
	count, limit := 120, time.Minute
	if more, err := strconv.Atoi(os.Getenv("REDLATCH_VALIDITY_SEQUENCES")); err == nil {
		count, limit = more, time.Hour
	}
	runSequences(t, count, limit, from(seed.Of(t)))
}

// from returns the seeds of a run.
func from(first uint64) func(i int) uint64 {
	return func(i int) uint64 { return first + uint64(i) } //nolint:gosec // i is not negative
}

// runSequences runs many sequences, some at a time, and begins none after the limit. Most of their
// time they wait.
func runSequences(t *testing.T, count int, limit time.Duration, seed func(i int) uint64) {
	t.Helper()
	const atOnce = 16
	end := time.Now().Add(limit)
	server := redistest.Start(t)
	var next, done, steps atomic.Int64
	var all sync.WaitGroup
	// All clients are open before the first one works: their timeout leaves no room for the load.
	workers := make([]*worker, atOnce)
	for i := range workers {
		workers[i] = newWorker(t, server)
	}
	for _, w := range workers {
		all.Go(func() {
			for i := next.Add(1); i <= int64(count) && time.Now().Before(end) && !t.Failed(); i = next.Add(1) {
				s := w.sequence(seed(int(i)))
				if err := s.run(); err != nil {
					t.Errorf("sequence %d, step %d, after %d steps in all: %v\nrepeat it with %s=%d\n%s",
						i, len(s.log), steps.Load(), err, seedVariable, s.seed, strings.Join(s.log, "\n"))
				}
				done.Add(1)
				steps.Add(int64(len(s.log)))
			}
		})
	}
	all.Wait()
	t.Logf("%d sequences, %d steps", done.Load(), steps.Load())
}

// worker runs one sequence after the other. The requests of its first client can be hit by faults.
type worker struct {
	relay   *redistest.Relay
	clients [2]*redlatch.Client
	conn    *redistest.Conn // for looking, and for Java
}

func newWorker(t *testing.T, server *redistest.Server) *worker {
	t.Helper()
	w := &worker{relay: redistest.NewRelay(t, server), conn: server.Dial(t)}
	for i, url := range []string{w.relay.URL(), server.URL()} {
		w.clients[i] = fixture.Open(t, url, fixture.Hasty, fixture.OneRetry, func(c *config.Config) {
			c.LockWatchdogTimeout, c.Timeout = watchdog(), fixture.Span(100*time.Millisecond)
		})
	}
	return w
}

// Leases are short or long. What is wrong by less than blur is not told from a busy machine.
const blur = 15 * time.Second

func watchdog() time.Duration { return fixture.Span(250 * time.Millisecond) }

// families are the kinds of locks that share a name.
var families = [][]string{{"plain"}, {"fair"}, {"fenced"}, {"grouped"}, {"read", "write"}, {"read", "write"}, {"read", "write"}}

// sequence is a number of random steps with one lock.
type sequence struct {
	*worker
	seed   uint64
	random *rand.Rand // for decisions, which are all made before a step begins
	name   string
	kinds  []string
	owners []owner
	faulty bool
	log    []string

	mu    sync.Mutex
	holds []*hold // guarded by mu
	err   error   // guarded by mu: the first promise that was broken

	extendedTo time.Time // the end of the lease that the latest Extend has asked for
}

type owner struct {
	redlatch.Owner
	client *redlatch.Client
}

// hold is a hold with what was seen of it.
type hold struct {
	*redlatch.Hold
	kind string
	seen protection
	over bool // released, released by force, or lost
	// ownEnd is the earliest end of a fixed lease, which can end a nested hold early.
	ownEnd time.Time
}

func (w *worker) sequence(seed uint64) *sequence {
	random := rand.New(rand.NewPCG(seed, 0))
	s := &sequence{
		worker: w, seed: seed, random: random, name: fmt.Sprintf("order:%d:%d", seed, rand.Uint32()),
		kinds: families[random.IntN(len(families))], faulty: random.IntN(2) == 0,
	}
	for _, c := range []*redlatch.Client{w.clients[0], w.clients[0], w.clients[1]} {
		s.owners = append(s.owners, owner{c.NewOwner(), c})
	}
	return s
}

func (s *sequence) run() error {
	for range 5 + s.random.IntN(20) {
		if s.faulty && s.random.IntN(3) == 0 {
			s.fault()
		}
		var step sync.WaitGroup
		var names []string
		calls := 1 + s.random.IntN(4)/3
		for range calls {
			name, act := s.choose(calls == 1)
			names = append(names, name)
			step.Go(act)
		}
		s.log = append(s.log, strings.Join(names, " || "))
		step.Wait()
		if err := s.check(); err != nil {
			return err
		}
	}
	return s.end()
}

// fault is something that happens to one of the next requests of the first client.
func (s *sequence) fault() {
	late := make(chan struct{})
	time.AfterFunc(time.Duration(s.random.Int64N(int64(2*watchdog()/3))), func() { close(late) })
	faults := []struct {
		name   string
		action redistest.Action
	}{
		{"lose a reply", redistest.LoseReply()},
		{"cut a request", redistest.CutRequest()},
		{"hold a reply", redistest.HoldReply(late)},
		{"hold a request", redistest.HoldRequest(late)},
		{"refuse a request", redistest.AnswerError("LOADING Redis is loading the dataset in memory")},
	}
	f := faults[s.random.IntN(len(faults))]
	s.log = append(s.log, "fault: "+f.name)
	s.relay.Next(redistest.SendsScript(s.name), f.action)
}

// lease is short, long, or 0 for the watchdog's.
func (s *sequence) lease() time.Duration {
	switch s.random.IntN(3) {
	case 0:
		return 10*time.Millisecond + time.Duration(s.random.Int64N(int64(watchdog())))
	case 1:
		return 2*blur + time.Duration(s.random.Int64N(int64(6*blur)))
	default:
		return 0
	}
}

// choose decides on an action. Nothing that it does depends on chance any more, but for the times.
func (s *sequence) choose(alone bool) (name string, act func()) {
	held := s.live()
	o := s.random.IntN(len(s.owners))
	kind := s.kinds[s.random.IntN(len(s.kinds))]
	lease := s.lease()
	limit := time.Duration(s.random.IntN(2)) * 10 * time.Millisecond // for calls of a caller who gives up soon
	switch dice := s.random.IntN(100); {
	case dice < 10:
		pause := time.Duration(s.random.Int64N(int64(watchdog())))
		return fmt.Sprint("time passes: ", pause), func() { time.Sleep(pause) }
	case dice < 13 && alone:
		return fmt.Sprintf("client %d releases %s by force, limit %v", o/2, kind, limit), func() { s.force(o/2, kind, limit) }
	case dice < 25 && kind == "read":
		return fmt.Sprint("Java enters for ", lease), func() { s.java(javaEnters, milliseconds(max(lease, watchdog()))) }
	case dice < 35 && kind == "read":
		return "Java leaves", func() { s.java(javaLeaves) }
	case dice < 60 || len(held) == 0:
		return fmt.Sprintf("owner %d enters %s for %v, limit %v", o, kind, lease, limit), func() { s.enter(s.owners[o], kind, lease, limit, alone) }
	}
	i := s.random.IntN(len(held))
	h := held[i]
	if lease > 0 && s.random.IntN(2) == 0 {
		return fmt.Sprintf("extend %v by %v, limit %v", h, lease, limit), func() {
			s.mayEnd(h.Owner(), lease)
			s.mayShorten(h.Owner(), lease)
			s.note(within(limit, func(ctx context.Context) error { return h.Extend(ctx, lease) }))
		}
	}
	return fmt.Sprintf("release %v, limit %v", h, limit), func() {
		s.mayEnd(h.Owner(), 0)
		s.note(within(limit, h.Unlock))
		s.mu.Lock()
		h.over = true
		s.mu.Unlock()
	}
}

func (h *hold) String() string {
	owner := h.Owner().String()
	return fmt.Sprintf("%s hold of …%s", h.kind, owner[len(owner)-4:])
}

// within calls f with a context that ends after a limit, if there is one.
func within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	if limit > 0 {
		ctx, cancel = context.WithTimeout(context.Background(), limit)
	}
	defer cancel()
	return f(ctx)
}

func (s *sequence) live() (held []*hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.holds {
		if !h.over {
			held = append(held, h)
		}
	}
	return held
}

// enter takes the lock, or enters it again. Only in a plain, fair or fenced lock can an entry take
// back the time that an earlier entry has added (wire-protocol.md §3, §6, §11).
func (s *sequence) enter(o owner, kind string, lease, wait time.Duration, alone bool) {
	options := []redlatch.AcquireOption{redlatch.WithWait(wait)}
	if lease > 0 {
		options = append(options, redlatch.WithLease(lease))
	}
	var outer *hold
	var until time.Time // for how long the owner had the lock before
	if alone && (kind == "read" || kind == "write" || kind == "grouped") {
		for _, h := range s.live() {
			if h.Owner() == o.Owner && h.kind == kind {
				outer, until = h, h.ValidUntil()
			}
		}
	}
	s.mayEnd(o.Owner, lease)
	h := &hold{kind: kind}
	if lease > 0 {
		h.ownEnd = time.Now().Add(lease)
	}
	got, err := fixture.EveryKind()[kind](o.client, s.name).TryLock(redlatch.WithOwner(context.Background(), o.Owner), options...)
	s.note(err)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	h.Hold = got
	if !alone && !s.extendedTo.IsZero() && s.extendedTo.Before(h.ownEnd) { // an Extend around h may run later
		h.ownEnd = s.extendedTo
	}
	s.holds = append(s.holds, h)
	if outer != nil && s.tooEarly(protection{atLeast: until}, outer.ValidUntil()) {
		s.err = fmt.Errorf("an entry has shortened the lease from %v to %v", time.Until(until), time.Until(outer.ValidUntil()))
	}
}

// mayShorten says that an Extend may have given the owner's fixed leases a new end.
func (s *sequence) mayShorten(o redlatch.Owner, lease time.Duration) {
	end := time.Now().Add(lease)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.extendedTo = end
	for _, h := range s.holds {
		if h.Owner() == o && end.Before(h.ownEnd) {
			h.ownEnd = end
		}
	}
}

// force frees the lock, which the holders in the other client can't know. After an error it may be
// free, but it must not be freed later.
func (s *sequence) force(client int, kind string, limit time.Duration) {
	l := fixture.EveryKind()[kind](s.clients[client], s.name).(interface {
		ForceUnlock(ctx context.Context) (bool, error)
	})
	var freed bool
	err := within(limit, func(ctx context.Context) (err error) {
		freed, err = l.ForceUnlock(ctx)
		return err
	})
	s.note(err)
	for _, h := range s.live() {
		h.over = freed || err != nil
	}
}

func (s *sequence) java(script string, args ...string) {
	s.mu.Lock() // the connection is for one at a time
	defer s.mu.Unlock()
	if _, err := s.conn.Do(append([]string{"EVAL", script, "1", s.name, javaReader}, args...)...); err != nil {
		s.err = err
	}
}

// mayEnd says that an owner's holds may now end as soon as the lease is over.
func (s *sequence) mayEnd(o redlatch.Owner, lease time.Duration) {
	if lease == 0 {
		lease = watchdog()
	}
	end := time.Now().Add(lease)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.holds {
		if h.Owner() == o && end.Before(h.seen.atLeast) {
			h.seen.atLeast = end
		}
	}
}

// note looks at the error of a call. After one of the server or the network the client can't know
// how long its holds last.
func (s *sequence) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil, errors.Is(err, redlatch.ErrNotAcquired), errors.Is(err, redlatch.ErrNotHeld),
		errors.Is(err, redlatch.ErrLost), errors.Is(err, redlatch.ErrReentry):
	case errors.Is(err, redlatch.ErrWrongType), errors.Is(err, redlatch.ErrClosed):
		s.err = err
	default:
		s.faulty = true
	}
}

// check asks every hold that was not released.
func (s *sequence) check() error {
	for _, h := range s.live() {
		var err error
		// A renewal or a settled request can come between two looks, but not between all of them.
		for range 4 {
			if err = s.compare(h); err == nil {
				break
			}
			time.Sleep(2 * time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	return s.err
}

// compare compares what a hold says with what the server has.
func (s *sequence) compare(h *hold) error {
	trust := h.ValidUntil()
	server, err := protectionOf(s.conn, s.name, h.kind, h.Owner())
	if err != nil {
		return err
	}
	if h.kind == "write" && s.hasRead(h.Owner()) {
		server.atLeast = time.Time{} // it lasts longer because of the read holds, which may end
	}
	mayBeNested := slices.ContainsFunc(s.holds, func(other *hold) bool { return other != h && other.Owner() == h.Owner() })
	if mayBeNested && !h.ownEnd.IsZero() && h.ownEnd.Before(server.atLeast) {
		server.atLeast = h.ownEnd
	}
	lost := h.Err()
	if later := h.ValidUntil(); later.Before(trust) {
		trust = later
	}
	now := time.Now()
	switch {
	case lost != nil:
		h.over = !s.tooEarly(h.seen, now)
		if !h.over {
			return fmt.Errorf("%v is called lost, and was protected for another %v: %w", h, h.seen.atLeast.Sub(now), lost)
		}
	case trust.After(server.atMost):
		return fmt.Errorf("%v is valid for %v, and protected for %v", h, trust.Sub(now), server.atMost.Sub(now))
	case s.tooEarly(server, trust):
		return fmt.Errorf("%v is valid for %v only, and protected for %v", h, trust.Sub(now), server.atLeast.Sub(now))
	}
	h.seen = server
	return nil
}

// hasRead says whether an owner has had a read hold.
func (s *sequence) hasRead(o redlatch.Owner) bool {
	return slices.ContainsFunc(s.holds, func(h *hold) bool { return h.kind == "read" && h.Owner() == o })
}

// tooEarly says whether a hold is given up at a time without need.
func (s *sequence) tooEarly(p protection, at time.Time) bool {
	return !s.faulty && p.atLeast.After(at.Add(blur))
}

// end releases what is left, and also what was lost. Nothing may stay.
func (s *sequence) end() error {
	for _, h := range s.holds {
		s.note(within(0, h.Unlock))
	}
	for _, h := range s.holds {
		server, err := protectionOf(s.conn, s.name, h.kind, h.Owner())
		if err != nil {
			return err
		}
		if s.tooEarly(server, time.Now()) {
			return fmt.Errorf("%v is released, and locked for another %v", h, time.Until(server.atLeast))
		}
	}
	return s.err
}
