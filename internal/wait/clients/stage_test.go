package clients_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/redlatchtest"
)

// This file has the support for tests in which calls arrive at one lock by a timetable. Their times
// are exact, so they hold only on the virtual clock. These tests never wait, so they are not
// parallel: they would starve the tests on real servers.

const msec = time.Millisecond

// stage is a server in memory, the client under test, and the client of another service.
type stage struct {
	*testing.T
	server        *redlatchtest.Server
	client, other *redlatch.Client
	began         time.Time
}

func onStage(t *testing.T, name string, test func(s *stage)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			server := redlatchtest.New(t)
			test(&stage{T: t, server: server, client: server.Client(), other: server.Client(), began: time.Now()})
		})
	})
}

// holdUntil takes a lock now, and releases it at that time of the stage.
func (s *stage) holdUntil(l redlatch.Locker, at time.Duration) {
	hold := redlatchtest.Hold(s, l)
	s.at(at, func() { assert.NoError(s, hold.Unlock(context.Background())) })
}

// at runs do at that time of the stage.
func (s *stage) at(at time.Duration, do func()) {
	done := make(chan struct{})
	time.AfterFunc(at-time.Since(s.began), func() {
		defer close(done)
		do()
	})
	s.Cleanup(func() { <-done })
}

// patience says how a caller gives up. The times count from the start of its call, and 0 is none.
type patience struct{ wait, deadline, cancel time.Duration }

// waysToGiveUp are the callers that stay for so long.
func waysToGiveUp(stay time.Duration) map[string]patience {
	return map[string]patience{
		"wait limit":               {wait: stay},
		"deadline":                 {deadline: stay},
		"cancellation":             {cancel: stay},
		"cancellation in due time": {cancel: stay, deadline: time.Minute},
	}
}

func (p patience) call(do func(context.Context, ...redlatch.AcquireOption) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if p.cancel > 0 {
		defer time.AfterFunc(p.cancel, cancel).Stop()
	}
	if p.deadline > 0 {
		ctx, cancel = context.WithTimeout(ctx, p.deadline)
		defer cancel()
	}
	if p.wait > 0 {
		return do(ctx, redlatch.WithWait(p.wait))
	}
	return do(ctx)
}

// arrival is one call of a timetable. The stage fills in its results.
type arrival struct {
	name string
	at   time.Duration
	patience
	work time.Duration

	got time.Duration // when the work began; 0 if it did not
	err error
}

// steadily is a timetable of like calls, one in each interval until the time end.
func steadily(interval, end time.Duration, p patience) (calls []*arrival) {
	for at := interval; at < end; at += interval {
		calls = append(calls, &arrival{at: at, patience: p, work: msec})
	}
	return calls
}

// atRandom is a timetable of copies of a call, at that rate a second from the call's time until
// end. The same arguments give the same times.
func atRandom(call arrival, rate float64, end time.Duration) (calls []*arrival) {
	random := rand.New(rand.NewPCG(uint64(rate), uint64(call.at))) //nolint:gosec // a time is not negative
	for call.at < end {
		calls = append(calls, new(call))
		call.at += time.Microsecond + time.Duration(random.ExpFloat64()/rate*float64(time.Second))
	}
	return calls
}

// percentWith is the share of the calls whose error matches err. With nil, those have succeeded.
func percentWith(err error, calls []*arrival) float64 {
	matches := 0
	for _, c := range calls {
		if errors.Is(c.err, err) {
			matches++
		}
	}
	return 100 * float64(matches) / float64(len(calls))
}

// play makes the calls at their times, and returns when all have ended.
func (s *stage) play(calls []*arrival, do func(context.Context, *arrival, ...redlatch.AcquireOption) error) {
	var all sync.WaitGroup
	for _, c := range calls {
		all.Go(func() {
			time.Sleep(c.at - time.Since(s.began))
			c.err = c.call(func(ctx context.Context, opts ...redlatch.AcquireOption) error { return do(ctx, c, opts...) })
		})
	}
	all.Wait()
}

// lock plays calls that work under l, and returns those that have got l, in that order.
func (s *stage) lock(l redlatch.Locker, calls ...*arrival) []*arrival {
	s.play(calls, func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
		return redlatch.Run(ctx, l, func(context.Context) error {
			c.got = time.Since(s.began)
			time.Sleep(c.work)
			return nil
		}, opts...)
	})
	return inOrderOfService(calls)
}

// serve is like lock, but the work ends with its context, as a handler's work does.
func (s *stage) serve(l redlatch.Locker, calls ...*arrival) []*arrival {
	s.play(calls, func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
		return redlatch.Run(ctx, l, func(ctx context.Context) error {
			c.got = time.Since(s.began)
			return workFor(ctx, c.work)
		}, opts...)
	})
	return inOrderOfService(calls)
}

func workFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// inOrderOfService returns the calls that have got their lock, in that order.
func inOrderOfService(calls []*arrival) []*arrival {
	served := slices.DeleteFunc(slices.Clone(calls), func(c *arrival) bool { return c.got == 0 })
	slices.SortStableFunc(served, func(a, b *arrival) int { return cmp.Compare(a.got, b.got) })
	return served
}

// namesOf are the names of those calls that have one.
func namesOf(calls []*arrival) (names []string) {
	for _, c := range calls {
		if c.name != "" {
			names = append(names, c.name)
		}
	}
	return names
}

// longestGap is the longest time between from and to in which none of the served calls got the
// lock.
func longestGap(served []*arrival, from, to time.Duration) (gap time.Duration) {
	for _, c := range served {
		if c.got > from && c.got < to {
			gap = max(gap, c.got-from)
			from = c.got
		}
	}
	return max(gap, to-from)
}
