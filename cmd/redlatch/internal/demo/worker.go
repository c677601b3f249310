package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// commandTimeout bounds the demo's own requests to the server.
const commandTimeout = 5 * time.Second

// worker simulates one process, with a client of its own.
type worker struct {
	*session
	name    string
	number  int // from 0
	section int
	done    Share
}

// run runs the worker until the context stop is done. It restarts the worker after a simulated
// crash.
func (w *worker) run(stop context.Context) error {
	for {
		crashed, err := w.live(stop)
		w.board.setShare(w.name, w.done)
		if err != nil {
			w.board.report(Event{Worker: w.name, Kind: Failed, Detail: err.Error()})
			return fmt.Errorf("%s: %w", w.name, err)
		}
		// The pause lets another worker get the lock after the end of the lease.
		if !crashed || !pause(stop, w.Lease+w.Lease/4) {
			w.board.report(Event{Worker: w.name, Kind: Left})
			return nil
		}
		w.board.report(Event{Worker: w.name, Kind: Restarted})
	}
}

// live opens a client and runs critical sections, until the context stop is done or the worker
// simulates a crash.
func (w *worker) live(stop context.Context) (crashed bool, err error) {
	client, err := redlatch.Open(context.WithoutCancel(stop), w.cfg)
	if err != nil {
		return false, err
	}
	defer client.Close()
	for stop.Err() == nil {
		w.section++
		mode := w.Kind.mode(w.number, w.section)
		w.report(mode, Event{Kind: Waiting})
		hold, err := w.lock(client, mode).Lock(stop)
		if err != nil {
			if stop.Err() != nil {
				return false, nil
			}
			return false, err
		}
		w.report(mode, Event{Kind: Acquired})
		if w.mustCrash(mode) {
			w.report(mode, Event{Kind: Crashed, Took: time.Until(hold.ValidUntil())})
			return true, nil
		}
		if err := w.work(hold, mode); err != nil {
			return false, err
		}
		pause(stop, w.rest())
	}
	return false, nil
}

func (w *worker) lock(client *redlatch.Client, mode Mode) redlatch.Locker {
	if mode == Reads {
		return w.Kind.Reader(client, w.Name)
	}
	return w.Kind.New(client, w.Name)
}

// report records e on the board, with the worker's name, current section number and mode.
func (w *worker) report(mode Mode, e Event) {
	e.Worker, e.Section, e.Mode = w.name, w.section, mode
	w.board.report(e)
}

// rest returns a random pause between two critical sections. The pause is short, so that the lock
// always has a waiter. With a Java worker, the pause is longer to give Java a chance. A plain lock
// goes to the fastest request, and a JVM that has just started is slower than Go.
func (w *worker) rest() time.Duration {
	if w.jvm != nil {
		return rand.N(4*w.Hold + 1)
	}
	return rand.N(w.Hold/2 + 1)
}

// mustCrash reports whether this worker should simulate a crash now. The crash comes before the
// worker writes to the counters, so they stay correct. Readers never crash, because a crashed
// reader would not block the other readers.
func (w *worker) mustCrash(mode Mode) bool {
	return w.Crash && mode != Reads && w.board.Now() > w.For*3/10 && w.crashed.CompareAndSwap(false, true)
}

// work runs one section and releases the lock.
func (w *worker) work(hold *redlatch.Hold, mode Mode) error {
	err := w.enter(hold, mode)
	if err == nil && hold.Err() != nil {
		w.report(mode, Event{Kind: Lost, Detail: hold.Err().Error()})
	} else {
		w.report(mode, Event{Kind: Released})
	}
	unlockErr := hold.Unlock(context.Background())
	if err == nil && !errors.Is(unlockErr, redlatch.ErrLost) {
		err = unlockErr
	}
	return err
}

// enter runs one critical section. It increments the counter of workers inside, reads or updates
// the shared number, and decrements the counter again.
func (w *worker) enter(hold *redlatch.Hold, mode Mode) error {
	own, other := w.keys.counters(mode)
	overlap, err := w.countIn(mode, own, other)
	if err != nil {
		return err
	}
	if overlap != "" {
		w.report(mode, Event{Kind: Overlap, Detail: overlap})
	}
	number, err := w.do("GET", w.keys.number)
	if err != nil {
		return err
	}
	// Simulate work. The loss of the lock interrupts the work, but the end of the demo does not.
	select {
	case <-time.After(w.Hold/2 + rand.N(w.Hold+1)):
	case <-hold.Lost():
	}
	switch {
	case mode == Reads:
		err = w.compare(hold, number, overlap == "")
	case hold.Err() == nil:
		err = w.write(number + 1)
	}
	if err != nil {
		return err
	}
	_, err = w.do("DECR", own)
	return err
}

// countIn records that the worker enters the critical section. It returns a description of any
// conflicting workers inside, or "" if there are none. It increments the counter own before it
// reads the counter other. So if two workers enter together, at least one worker sees the conflict.
func (w *worker) countIn(mode Mode, own, other string) (overlap string, err error) {
	inside, err := w.do("INCR", own)
	if err != nil {
		return "", err
	}
	if mode != Reads && inside > 1 {
		return fmt.Sprintf("%d workers inside", inside), nil
	}
	if other == "" {
		return "", nil
	}
	others, err := w.do("GET", other)
	switch {
	case err != nil || others <= 0:
		return "", err
	case mode == Reads:
		return printable.Count(others, "writer") + " inside", nil
	default:
		return printable.Count(others, "reader") + " inside", nil
	}
}

// write stores the new value of the shared number, and counts the critical section as a write.
func (w *worker) write(number int64) error {
	if err := w.request("SET", w.keys.number, strconv.FormatInt(number, 10)).Error(); err != nil {
		return err
	}
	w.done.add(Writes)
	return nil
}

// compare reads the shared number again at the end of a read-only section. If the number has
// changed, a writer was inside, and compare reports an overlap. first is false if this section has
// already reported an overlap, which prevents a second report.
func (w *worker) compare(hold *redlatch.Hold, before int64, first bool) error {
	now, err := w.do("GET", w.keys.number)
	if err != nil || hold.Err() != nil {
		return err
	}
	w.done.add(Reads)
	if first && now != before {
		w.report(Reads, Event{Kind: Overlap, Detail: fmt.Sprintf("the number changed from %d to %d during a read", before, now)})
	}
	return nil
}

// do runs a command that returns an integer. A nil reply counts as 0.
func (s *session) do(command, key string) (int64, error) {
	n, err := s.request(command, key).AsInt64()
	if rueidis.IsRedisNil(err) {
		return 0, nil
	}
	return n, err
}

func (s *session) request(command, key string, args ...string) rueidis.RedisResult {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	client, err := s.data.Client(ctx, key)
	if err != nil {
		return rueidis.NewErrorResult(err)
	}
	return client.Do(ctx, client.B().Arbitrary(command).Keys(key).Args(args...).Build())
}

// pause sleeps for d and returns true. If ctx ends first, pause returns false at once.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
