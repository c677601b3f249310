package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/bench/internal/jvm"
)

const (
	// How often the TTLs of 3 000 locks are read, and of 100 000. The latter is less often, not to
	// disturb the servers, and out of step with the renewals, which come every 10 s.
	readEvery     = 250 * time.Millisecond
	readManyEvery = 3700 * time.Millisecond
	// roundBound is how long it may take to renew all locks at a round trip of 2 ms.
	roundBound = 2 * time.Second
	// overtime bounds what a library does besides being watched, so that one that hangs costs only
	// its own figures.
	overtime = 3 * time.Minute
)

// bench is one run of the libraries.
type bench struct {
	plan  plan
	name  string // "frozen", "failover", "zone", or a latency such as "2ms"
	sheet *figures.Sheet
	jvm   *jvm.Lazy
	redis string // the release of the servers, once it is known
}

// run measures one library after the other. Its error says what went wrong, and which promises
// Redlatch has missed.
func (b *bench) run(ctx context.Context) error {
	if b.name == "failover" {
		return b.failovers(ctx)
	}
	if b.name == "zone" {
		return b.zones(ctx)
	}
	measure, locks := b.latency, b.plan.holds
	if b.name == "frozen" {
		measure, locks = b.frozen, min(b.plan.holds, frozenHolds)
	}
	s, err := launchServers(ctx, locks)
	if err != nil {
		return err
	}
	version, err := s.version()
	if err != nil {
		return errors.Join(err, s.close())
	}
	b.redis = version
	fmt.Printf("# %s: %d masters, Redis %s, %d locks\n", b.name, len(s.nodes), version, locks)
	var errs []error
	for _, name := range b.plan.libraries {
		if err := b.measure(ctx, name, s, measure); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(append(errs, s.close())...)
}

func (b *bench) measure(ctx context.Context, name string, s *servers,
	measure func(context.Context, string, library, *servers) error,
) error {
	b.progress(name, "opens")
	ctx, cancel := context.WithTimeout(ctx, b.plan.length+overtime)
	defer cancel()
	l, err := b.open(ctx, name, s)
	if err != nil {
		return err
	}
	err = measure(ctx, name, l, s)
	ending, stop := context.WithTimeout(context.WithoutCancel(ctx), overtime)
	defer stop()
	return errors.Join(err, l.close(ending), s.reset(ending))
}

// frozen stops the first node and watches the others.
func (b *bench) frozen(ctx context.Context, name string, l library, s *servers) error {
	frozen, healthy := s.nodes[0], s.nodes[1:]
	if _, _, err := l.lockAll(ctx); err != nil {
		return err
	}
	b.progress(name, "holds %d locks; one node freezes", len(s.names))
	if err := syscall.Kill(frozen.PID(), syscall.SIGSTOP); err != nil {
		return err
	}
	redlatch, _ := l.(*redlatchLibrary)
	worst, ends, err := b.watchHealthy(ctx, redlatch, healthy)
	notified := 0
	if redlatch != nil {
		notified = redlatch.losses.count()
	}
	if err := errors.Join(err, frozen.checkFrozen(ctx), syscall.Kill(frozen.PID(), syscall.SIGCONT)); err != nil {
		return err
	}
	held := len(s.names) - len(frozen.names)
	lost := held - worst.present
	b.sheet.Count("frozen: holds on the healthy nodes", name, held, "holds")
	b.sheet.Count("frozen: lost on the healthy nodes", name, lost, "holds")
	b.sheet.Number("frozen: smallest TTL on the healthy nodes", name, worst.shortest.Seconds(), "s")
	b.sheet.Count("frozen: holds on the frozen node", name, len(frozen.names), "holds")
	if redlatch == nil {
		return nil
	}
	b.sheet.Count("frozen: holders notified", name, notified, "holds")
	if notified > 0 {
		late := redlatch.losses.latest(ends)
		b.sheet.Number("frozen: last holder notified after ValidUntil", name, float64(late.Microseconds())/1000, "ms")
	}
	switch {
	case lost > 0:
		return fmt.Errorf("%d locks on healthy nodes were lost", lost)
	case worst.shortest < b.plan.watchdog/2:
		return fmt.Errorf("a lock on a healthy node had %v left, less than half the watchdog timeout of %v", worst.shortest, b.plan.watchdog)
	case notified < len(frozen.names) && min(b.plan.length, frozenTime) > b.plan.watchdog*11/10:
		return fmt.Errorf("%d holders on the frozen node were not notified", len(frozen.names)-notified)
	}
	return nil
}

// watchHealthy reads the leases on the healthy nodes for the length of the run, and returns the
// worst. ends is the end of the trust in each lock of Redlatch, read when no renewal can still
// reach the frozen node.
func (b *bench) watchHealthy(ctx context.Context, redlatch *redlatchLibrary, healthy []*node,
) (worst leases, ends map[string]time.Time, err error) {
	settled := time.After(b.plan.watchdog / 5) // a renewal waits for a sixth at most
	worst, err = b.watch(ctx, min(b.plan.length, frozenTime), readEvery, healthy, func() {
		select {
		case <-settled:
			if redlatch != nil {
				ends = redlatch.validUntil()
			}
		default:
		}
	})
	return worst, ends, err
}

// latency makes round trips longer and watches all nodes.
func (b *bench) latency(ctx context.Context, name string, l library, s *servers) error {
	roundTrip, err := time.ParseDuration(b.name)
	if err != nil {
		return fmt.Errorf("a run is frozen, failover, zone, or a time such as 2ms: %w", err)
	}
	for _, n := range s.nodes {
		n.Relay().Delay(0, roundTrip)
	}
	took, heap, err := l.lockAll(ctx)
	if err != nil {
		return err
	}
	b.progress(name, "holds %d locks, taken in %v", len(s.names), took)
	counting, stop := context.WithCancel(ctx)
	defer stop()
	counted := make(chan error, 1)
	var seen *rounds
	go func() {
		var err error
		seen, err = watchRounds(counting, s.nodes, len(s.names))
		counted <- err
	}()
	worst, err := b.watch(ctx, b.plan.length, readManyEvery, s.nodes, func() {})
	stop()
	if err := errors.Join(err, <-counted); err != nil {
		return err
	}
	lost := len(s.names) - worst.present
	b.sheet.Count(b.name+": holds", name, len(s.names), "holds")
	b.sheet.Number(b.name+": taken in", name, took.Seconds(), "s")
	b.sheet.Count(b.name+": lost", name, lost, "holds")
	b.sheet.Number(b.name+": smallest TTL", name, worst.shortest.Seconds(), "s")
	b.sheet.Count(b.name+": whole rounds of renewals", name, len(seen.whole), "rounds")
	if len(seen.whole) > 0 {
		b.progress(name, "renewed all in %v", seen.whole)
		b.sheet.Number(b.name+": median round", name, seen.median().Seconds(), "s")
		b.sheet.Number(b.name+": longest round", name, seen.longest().Seconds(), "s")
	}
	b.sheet.Count(b.name+": memory per hold", name, int(heap)/len(s.names), "B")
	if redlatch, ok := l.(*redlatchLibrary); ok {
		return b.checkLatency(redlatch, lost, roundTrip, seen)
	}
	return nil
}

func (b *bench) checkLatency(redlatch *redlatchLibrary, lost int, roundTrip time.Duration, seen *rounds) error {
	notified := redlatch.losses.count()
	b.sheet.Count(b.name+": holders notified", "redlatch", notified, "holds")
	if lost+notified > 0 {
		return fmt.Errorf("%d locks were lost, and %d holders were notified of a loss", lost, notified)
	}
	if roundTrip == 2*time.Millisecond && len(seen.whole) > 0 && seen.longest() > roundBound {
		return fmt.Errorf("a round took %v", seen.longest())
	}
	return nil
}

// watch reads the leases again and again, the last time at the end, and returns the worst.
func (b *bench) watch(ctx context.Context, length, every time.Duration, nodes []*node, each func()) (leases, error) {
	worst := leases{shortest: time.Hour}
	over := time.After(length)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for last := false; ; {
		seen, err := readLeases(ctx, nodes)
		if err != nil {
			return worst, err
		}
		worst = leases{seen.present, min(worst.shortest, seen.shortest)} // a lost lock does not come back
		each()
		if last {
			return worst, nil
		}
		select {
		case <-ticker.C:
		case <-over:
			last = true
		case <-ctx.Done():
			return worst, context.Cause(ctx)
		}
	}
}

// progress shows what the run does now.
func (b *bench) progress(library, format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s %s: %s %s\n", time.Now().Format(time.TimeOnly), b.name, library, fmt.Sprintf(format, args...))
}
