//go:build unix

package soak

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

// envSettings makes the test program a process with workers. It has the settings as JSON.
const envSettings = "REDLATCH_SOAK_PROCESS"

// settings say what a process does.
type settings struct {
	Dir    string // of the history and the resource
	Name   string // of its history
	Starts int    // how often a process of this name was started
	Java   bool   // its locks are Redisson's
	Seed   uint64
	YAML   string // the redisson.yaml for both languages
	Lease  time.Duration
}

// runProcess has the workers work until there is a line on stdin. Then they hold nothing, but the
// client stays open until stdin ends.
func runProcess(text string) (err error) {
	var s settings
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}
	name := fmt.Sprintf("%s.%d", s.Name, s.Starts) // a killed one may have left half a line
	h, err := openHistory(s.Dir, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	r, err := openResource(s.Dir)
	if err != nil {
		return err
	}
	c, err := openProcess(&s, h, name)
	if err != nil {
		return err
	}
	h.add(record{What: measured, Worker: name, Text: "client " + c.id, Usage: use()})
	fmt.Println("the workers begin")

	ctx, cancel := context.WithCancel(context.Background())
	stdin := bufio.NewReader(os.Stdin)
	go func() {
		_, _ = stdin.ReadByte()
		cancel()
	}()
	var all sync.WaitGroup
	for i := range workers + visitors {
		w := &worker{
			settings: &s, history: h, resource: r, name: fmt.Sprintf("%s/%d", name, i),
			random: rand.New(rand.NewPCG(s.Seed, uint64(s.Starts*(workers+visitors)+i))), //nolint:gosec // not negative
		}
		if i < workers {
			all.Go(func() { w.useLocks(ctx, c.locks(i)) })
		} else {
			all.Go(func() { w.visit(ctx, c.places(i)) })
		}
	}
	all.Wait()
	fmt.Println("the workers have ended")
	_, _ = io.Copy(io.Discard, stdin)
	h.add(record{What: measured, Worker: name, Usage: use()})
	return c.close()
}

// client is the client of a process, in either language.
type client struct {
	id     string // in the owners of its locks
	locks  func(worker int) []lock
	places func(worker int) []place
	close  func() error
}

// use is measured when the goroutines that end have ended.
func use() *usage {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return &usage{Goroutines: runtime.NumGoroutine(), Heap: int64(m.HeapAlloc)} //nolint:gosec // far below
}

func openProcess(s *settings, h *history, name string) (*client, error) {
	if s.Java {
		return openJava(s)
	}
	return openGoWith(s, func(*config.Config) {}, redlatch.WithObserver(observer{h, name}))
}

// observer adds the hand-offs of write locks and the throttled calls of a process to its history.
type observer struct {
	*history
	process string
}

func (o observer) Observe(e redlatch.Event) {
	switch {
	case e.Kind == redlatch.EventHandedOff && e.LockKind == "write":
		o.add(record{What: handedOff})
	case e.Kind == redlatch.EventHeldBack:
		o.add(record{What: throttled, Worker: o.process})
	}
}

func openClient(s *settings, change func(*config.Config), opts ...redlatch.Option) (*redlatch.Client, error) {
	cfg, _, err := config.ReadRedissonYAML(strings.NewReader(s.YAML))
	if err != nil {
		return nil, err
	}
	cfg.FallbackPoll = 2 * s.Lease // so that the judge notices if only this wakes a waiter
	cfg.SubscriptionLinger = s.Lease / 20
	cfg.RetryDelay = config.Delay{Min: s.Lease / 30, Max: s.Lease / 15} // as long beside a lease as by default
	if text := os.Getenv("REDLATCH_SOAK_REPLICAS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		cfg.CheckLockSyncedSlaves = config.SyncedSlavesAtLeast(n)
	}
	change(&cfg)
	var c *redlatch.Client
	for began := time.Now(); time.Since(began) < endTimeout; { // the servers may be down
		c, err = redlatch.Open(context.Background(), cfg, opts...)
		if err == nil {
			break
		}
	}
	return c, err
}

func openGoWith(s *settings, change func(*config.Config), opts ...redlatch.Option) (*client, error) {
	c, err := openClient(s, change, opts...)
	if err != nil {
		return nil, err
	}
	return &client{
		id: c.ID(),
		locks: func(i int) []lock {
			if s.Name == "go1" && i >= workers-writers {
				return slices.DeleteFunc(goLocks(c, len(names)-len(kinds)), func(l lock) bool {
					return kindOf(l.number) != readWrite || l.shared
				})
			}
			return locksOf(i, func(first int) []lock { return goLocks(c, first) })
		},
		places: func(int) []place { return goPlaces(c) },
		close: func() error {
			ctx, cancel := context.WithTimeout(context.Background(), patience(s.Lease))
			defer cancel()
			return c.Shutdown(ctx)
		},
	}, nil
}

// worker takes one lock after the other.
type worker struct {
	*settings
	*history
	resource *resource
	name     string
	random   *rand.Rand
}

// chance is true once in n times.
func (w *worker) chance(n int) bool { return w.random.IntN(n) == 0 }

func (w *worker) useLocks(ctx context.Context, locks []lock) {
	for ctx.Err() == nil {
		w.section(ctx, locks[w.random.IntN(len(locks))])
	}
}

// section acquires the lock, updates the counter and releases the lock.
func (w *worker) section(ctx context.Context, l lock) {
	wait := w.wait()
	r := record{What: refused, Worker: w.name, Lock: names[l.number], Shared: l.shared, Once: wait == 0, Call: now()}
	h, err := l.acquire(ctx, wait, w.lease())
	r.At = now()
	if err != nil {
		r.Text = err.Error()
		w.add(r)
		return
	}
	r.What, r.Token, r.Until = entered, h.Token(), trusted(h)
	w.add(r)

	count, admitted := w.resource.read(l.number, r.Token)
	w.work(l, h)
	r.What, r.Until, r.Write = left, trusted(h), unwritten
	switch {
	case !admitted:
		r.Write = outdated
	case r.Until == 0 && w.chance(2): // the others are code that does not ask
	case !l.shared:
		r.Write = w.resource.write(l.number, r.Token, count)
	default:
		r.Write = written
		if again, _ := w.resource.read(l.number, 0); again != count {
			r.Write = overwrote
		}
	}
	r.Wrote = now()
	r.Call = r.Wrote
	if err := h.Unlock(context.WithoutCancel(ctx)); err != nil {
		r.Text = err.Error()
	}
	r.At = now()
	w.add(r)
}

// wait is none, short, or without a limit.
func (w *worker) wait() time.Duration {
	return []time.Duration{0, time.Duration(w.random.Int64N(int64(w.Lease / 10))), forever, forever}[w.random.IntN(4)]
}

// lease is mostly that of the watchdog.
func (w *worker) lease() time.Duration {
	if w.chance(4) {
		return w.Lease/4 + time.Duration(w.random.Int64N(int64(w.Lease)))
	}
	return 0
}

// work takes no time, some milliseconds, or more than a lease. It may enter the lock again, and
// change the lease.
func (w *worker) work(l lock, h hold) {
	switch {
	case w.chance(20) && !w.Java: // a thread in Java releases all its holds at once, see javaHold
		began := now()
		again, err := l.acquire(h.Context(), 0, 0)
		if err == nil {
			_ = again.Unlock(context.Background()) // it may be lost
		} else if until := trusted(h); until > 0 && errors.Is(err, redlatch.ErrNotAcquired) {
			w.add(record{What: excluded, Worker: w.name, Lock: names[l.number], Call: began, Until: until})
		}
	case w.chance(20):
		_ = h.Extend(context.Background(), w.Lease/4+time.Duration(w.random.Int64N(int64(w.Lease)))) // may fail
	case w.chance(2000):
		time.Sleep(w.Lease + w.Lease/4)
	case w.chance(25):
		time.Sleep(time.Duration(w.random.Int64N(int64(5 * time.Millisecond))))
	}
}

// trusted is until when a hold is certain to be valid, by now; 0 if it is lost.
func trusted(h hold) int64 {
	if h.Err() != nil {
		return 0
	}
	until, at := h.ValidUntil(), now()
	if until.IsZero() {
		return 0
	}
	return at + int64(time.Until(until))
}
