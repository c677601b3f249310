package faults_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// Random callers keep a lock busy. No call may return ErrLost unless the lock was removed before
// the call returned. While Redis answers in time, no call may return nil without the lock.
func TestResultsAtABusyLockTellWhetherItWasHeld(t *testing.T) {
	t.Parallel()
	base := seed.Of(t)
	for round := range size.Of(8, 200) {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				b := &busyLock{T: t, random: rand.New(rand.NewPCG(base, uint64(round))), trouble: busyTrouble(round / 2 % 4)} //nolint:gosec // round is small
				b.run(round%2 == 1)
				b.judge()
			})
		})
	}
}

// busyTrouble is what happens to the clients' requests.
type busyTrouble int

const (
	noTrouble busyTrouble = iota
	delayedRequests
	lostRequests
	frozenServer
)

type busyLock struct {
	*testing.T
	random   *rand.Rand // only for the test's own goroutine
	trouble  busyTrouble
	kind     passingKind
	server   *redistest.Server
	removals [][2]time.Time // when each deletion or forced unlock began and ended

	mu       sync.Mutex
	sections []*busySection // guarded by mu; in the order in which their work ended
}

// busySection is a call of Do whose function has run.
type busySection struct {
	began, ended, returned time.Time
	held                   bool // Redis had the owner when the function began, and when it ended
	err                    error
}

func (b *busyLock) run(removes bool) {
	const ms = time.Millisecond
	b.server, b.kind = redistest.Start(b), passingKinds[b.random.IntN(2)]
	fixture.LoadScripts(b, &b.server.Endpoint)
	open := func(url string) forcible {
		window := []time.Duration{0, 500 * ms}[b.random.IntN(2)]
		return b.kind.of(fixture.Client(b.T, config.Config{Servers: config.Single(url), HandOffWindow: window}, nil))
	}
	operator, trip := open(b.server.URL()), []time.Duration{ms, 2 * ms, 10 * ms}[b.random.IntN(3)]
	var locks []forcible
	for range 1 + b.random.IntN(2) {
		relay := redistest.NewRelay(b, b.server)
		relay.RoundTrip(trip)
		locks = append(locks, open(relay.URL()))
		relay.OnRequest(b.trouble.faults(b.fork(), trip))
	}
	end := time.Now().Add(80*ms + 20*trip)
	var all sync.WaitGroup
	if b.trouble == frozenServer {
		after, frozen := upTo(b.random, 80*ms), []time.Duration{300 * ms, 2500 * ms, 4 * time.Second}[b.random.IntN(3)]
		end = end.Add(frozen)
		all.Go(func() {
			time.Sleep(after)
			b.server.Stop(b)
			time.Sleep(frozen)
			b.server.Cont(b)
		})
	}
	for _, lock := range locks {
		for range 3 + b.random.IntN(7) {
			random := b.fork()
			all.Go(func() {
				for ; time.Now().Before(end); time.Sleep(upTo(random, ms)) {
					b.call(lock, random)
				}
			})
		}
	}
	for removes && time.Now().Before(end) {
		time.Sleep(upTo(b.random, 20*ms+5*trip))
		began := time.Now()
		if b.random.IntN(2) == 0 && b.trouble != frozenServer {
			_, _ = b.server.InMemory().Do("DEL", fixture.LockName)
		} else {
			_, _ = operator.ForceUnlock(b.Context())
		}
		b.removals = append(b.removals, [2]time.Time{began, time.Now()})
	}
	all.Wait()
	time.Sleep(10 * time.Second)
	assert.Zero(b, b.server.Do(b, "EXISTS", fixture.LockName).Int(), "the lock stays taken")
}

func (b *busyLock) fork() *rand.Rand { return rand.New(rand.NewPCG(b.random.Uint64(), 0)) }

func upTo(random *rand.Rand, most time.Duration) time.Duration {
	return 1 + time.Duration(random.Int64N(int64(most)))
}

// call makes a call that may have a near deadline or a lease, and may re-enter the lock.
func (b *busyLock) call(lock forcible, random *rand.Rand) {
	limit := 5 * time.Second
	var opts []redlatch.AcquireOption
	switch random.IntN(20) {
	case 0, 1:
		limit = upTo(random, 30*time.Millisecond)
	case 2:
		opts = append(opts, redlatch.WithLease(20*time.Second))
	}
	ctx, cancel := context.WithTimeout(b.Context(), limit)
	defer cancel()
	s := new(busySection)
	s.err = redlatch.Do(ctx, lock, func(ctx context.Context) error {
		field := redlatch.HoldOf(ctx).Owner().String() + b.kind.suffix
		s.began, s.held = time.Now(), b.stores(field)
		time.Sleep(upTo(random, time.Millisecond))
		if random.IntN(20) == 0 {
			inner, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			_ = redlatch.Run(inner, lock, func(context.Context) error { return nil })
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		s.ended, s.held = time.Now(), s.held && b.stores(field)
		b.sections = append(b.sections, s)
		return nil
	}, opts...)
	s.returned = time.Now()
}

// stores takes no time, and also works while the server is frozen.
func (b *busyLock) stores(field string) bool {
	has, _ := b.server.InMemory().Do("HEXISTS", fixture.LockName, field)
	return fmt.Sprint(has) == "1"
}

// faults delays or loses about one script in fifteen, or its reply.
func (trouble busyTrouble) faults(random *rand.Rand, trip time.Duration) func([]string) redistest.Action {
	var mu sync.Mutex
	return func(cmd []string) redistest.Action {
		mu.Lock()
		defer mu.Unlock()
		switch n := random.IntN(100); {
		case !redistest.SendsScript()(cmd), trouble == noTrouble, trouble == frozenServer:
			return redistest.Pass()
		case n < 2:
			return redistest.HoldRequest(closedAfter(upTo(random, 5*trip)))
		case n < 4:
			return redistest.HoldReply(closedAfter(upTo(random, 5*trip)))
		case n < 6 && trouble == lostRequests:
			return redistest.LoseReply()
		case n < 7 && trouble == lostRequests:
			return redistest.CutRequest()
		default:
			return redistest.Pass()
		}
	}
}

func (b *busyLock) judge() {
	require.NotEmpty(b, b.sections)
	var lastEnd time.Time // of the work of the calls that rightly succeeded
	for _, s := range b.sections {
		removed := slices.ContainsFunc(b.removals, func(r [2]time.Time) bool { return !r[1].Before(s.began) && !r[0].After(s.returned) })
		unanswered := b.trouble != noTrouble && errors.Is(s.err, redlatch.ErrUnreleased)
		switch {
		case errors.Is(s.err, redlatch.ErrLost):
			require.True(b, !s.held || removed, "a healthy call: %v", s.err)
		case !unanswered && s.err != nil:
			require.NoError(b, s.err)
		case s.held && !s.began.Before(lastEnd):
			lastEnd = s.ended
		default: // after a lost reply, nil can also mean that the lock was already gone
			excused := len(b.removals) > 0 && (unanswered || b.trouble >= lostRequests)
			require.True(b, excused, "a call succeeded without the lock")
		}
	}
}
