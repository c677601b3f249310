package overload_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// class is one sort of caller of a contended lock.
type class struct {
	name           string // "nested" works under the inner lock too, and "inner" only under that lock
	rate           float64
	deadline, work time.Duration
}

func (c class) String() string {
	return fmt.Sprintf("%s (%.1f/s, %v of %v)", c.name, c.rate, c.work, c.deadline)
}

// contention is a fleet in which several classes of callers want one lock.
type contention struct {
	seed             uint64
	kind             string
	clients          int
	distance, length time.Duration
	classes          []class
}

func (c contention) String() string {
	return fmt.Sprintf("seed %d: %s, %d clients %v away, %v", c.seed, c.kind, c.clients, c.distance, c.classes)
}

func drawContention(seed uint64) contention {
	random := rand.New(rand.NewPCG(seed, 4))
	c := contention{
		seed: seed, kind: oneOf(random, "plain", "plain", "fair", "fair", "fenced", "write", "multi", "permit"),
		clients: oneOf(random, 1, 1, 1, 2, 3, 3, 10, 30, 100), distance: oneOf(random, ms, ms, 5*ms, 20*ms, 70*ms),
	}
	// taking returns a class that keeps the lock busy for about that share of the time.
	taking := func(name string, share float64, deadline, work time.Duration) class {
		return class{name, share / (work + c.distance).Seconds(), deadline, work}
	}
	usual := taking("usual", oneOf(random, 0.1, 0.2, 0.5, 0.8), oneOf(random, 500*ms, sec, 2*sec, 5*sec), oneOf(random, 5*ms, 10*ms, 50*ms))
	c.length = min(max(10*usual.deadline, time.Duration(400/usual.rate)*sec), time.Minute)
	usual.rate = min(usual.rate, 1000/c.length.Seconds())
	c.classes = []class{usual}
	share := oneOf(random, 0.2, 0.5, 1.5)
	others := [][]class{
		{taking("long", share, usual.deadline, usual.deadline/oneOf[time.Duration](random, 3, 10))},
		{{"hanging", usual.rate / oneOf(random, 5.0, 10, 30), usual.deadline, time.Hour}},
		{taking("hurried", share, usual.deadline/4, usual.deadline/20)},
		{taking("patient", share, usual.deadline*3, usual.deadline/10)},
		{{"nested", usual.rate / 2, usual.deadline, usual.deadline / 50}, taking("inner", 2, usual.deadline, usual.deadline/20)},
	}
	for _, i := range random.Perm(len(others))[:1+random.IntN(2)] {
		c.classes = append(c.classes, others[i]...)
	}
	if c.clients >= 30 { // each release wakes all clients, which is slow to simulate
		c.length /= 3
	}
	return c
}

// unacceptableLoss is the share of a class's calls that shedding must never cost. Nested callers
// keep the lock until their deadline, because their inner lock is overloaded. Shedding prefers
// waiters with much time left, and so makes these holds longer.
func (c contention) unacceptableLoss() float64 {
	if slices.ContainsFunc(c.classes, func(k class) bool { return k.name == "nested" }) {
		return 0.4
	}
	return 0.2
}

// nested takes the lock "inner" within another lock.
type nested struct {
	redlatch.Locker
	inner redlatch.Locker
}

func runNested(ctx context.Context, l redlatch.Locker, work func(context.Context) error, _ ...redlatch.AcquireOption) error {
	both := l.(nested)
	return redlatch.Run(ctx, both.Locker, func(ctx context.Context) error { return redlatch.Run(ctx, both.inner, work) })
}

// run returns the requests of each class.
func (c contention) run(t *testing.T, shedding config.LoadShedding) []requests {
	s := single(t)
	s.shedding = shedding
	s.relay.RoundTrip(c.distance)
	s.open(c.clients)
	all := make([]requests, len(c.classes))
	outer := kinds()[c.kind]
	inner := func(client *redlatch.Client, _ string) redlatch.Locker { return rlock.New(client, "inner") }
	var running sync.WaitGroup
	for i, class := range c.classes {
		l := load{
			seed: c.seed<<8 + uint64(i), phases: []phase{{class.rate, c.length}}, deadline: class.deadline, work: class.work,
			lock: outer, name: func(int) string { return "item:1" },
		}
		switch class.name {
		case "inner":
			l.lock = inner
		case "nested":
			l.lock = func(client *redlatch.Client, name string) redlatch.Locker {
				return nested{outer(client, name), inner(client, name)}
			}
			l.call = runNested
		}
		running.Go(func() { all[i] = s.offer(l) })
		time.Sleep(ms) // so that the first calls have one order
	}
	running.Wait()
	return all
}
