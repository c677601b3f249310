package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/supervise"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	noWaitLimit = time.Duration(-1)
	// releaseBound is how long a release may take.
	releaseBound = 5 * time.Second
)

// takeFlags say which lock run and acquire take, and how they wait for it.
type takeFlags struct {
	connection
	mapFlags
	dataLoss                dataLossFlags
	wait, outage, watchdog  time.Duration
	kindName, label, note   string
	noWait, verbose, resize bool
	permits                 int // of the semaphore in all; 0: it is a lock
	conflict                int // the exit code if the lock is not acquired
	kind                    kind
	ticket                  *ticket.Ticket // that has the lock already; nil: it must be acquired
	typedFlags              string         // for proposed commands
}

func (f *takeFlags) register(cmd *cobra.Command, kinds string) {
	f.connection.register(cmd, serverUsage)
	f.registerMap(cmd)
	f.registerNames(cmd)
	flags := cmd.Flags()
	f.dataLoss.register(flags)
	flags.DurationVar(&f.wait, "wait", noWaitLimit, "how long to wait for the lock (then exit code 75), and for a server that is not there yet (then 69); 0 means one attempt (default: no limit for the lock, but the server must be there)")
	flags.DurationVar(&f.outage, "outage", 0, "go on waiting for the lock while the server fails, for up to this time at each outage (default: some seconds; then exit code 69)")
	flags.BoolVarP(&f.noWait, "no-wait", "n", false, "do not wait for the lock, as --wait 0")
	flags.IntVarP(&f.conflict, "conflict-exit-code", "E", exitNotAcquired, "the exit `code` if the lock was not acquired in time")
	flags.StringVar(&f.kindName, "kind", "plain", "`kind` of lock: "+kinds)
	flags.IntVar(&f.permits, "permits", 0, "take one permit of a semaphore that has `N` in all, instead of a lock")
	flags.BoolVar(&f.resize, "resize", false, "if the semaphore has another total than --permits, change it for all its users")
	flags.StringVar(&f.note, "note", "", "a `text` of up to 1 KiB that is stored with the hold, for inspect and for programs")
	flags.Lookup("wait").DefValue = "0s" // the help does not show a default of zero
	cmd.MarkFlagsMutuallyExclusive("wait", "no-wait")
	completes(cmd, "kind", strings.Split(kinds, ", ")...)
}

// complete checks the flags, and sets what follows from them.
func (f *takeFlags) complete() (err error) {
	if f.kind, err = kindNamed(f.kindName); err != nil {
		return err
	}
	if f.noWait {
		f.wait = 0
	}
	switch {
	case f.conflict < 0 || f.conflict > 255:
		return usagef("--conflict-exit-code is %d; allowed is 0 to 255", f.conflict)
	case f.wait < 0 && f.wait != noWaitLimit:
		return usagef("--wait is %v; use 0 for one attempt, or leave it out to wait without limit", f.wait)
	case len(f.note) > redlatch.MaxNoteLength:
		return usagef("--note has %d bytes; allowed are %d", len(f.note), redlatch.MaxNoteLength)
	case f.outage < 0:
		return usagef("--outage is %v; give a time such as 5m, or leave it out", f.outage)
	case f.outage > 0 && f.wait == 0:
		return usagef("--outage is a part of the wait for the lock, so it has no effect with -n or --wait 0; leave one of them out")
	}
	return f.completePermits()
}

// completeConfig adds the flags for lost data to cfg, and checks the result.
func (f *takeFlags) completeConfig(cfg *config.Config) error {
	if err := f.dataLoss.apply(cfg, f.kindName); err != nil {
		return err
	}
	return f.checked(*cfg)
}

// taker acquires one lock or permit, and says what happens to it.
type taker struct {
	*takeFlags
	std     stdio
	name    string
	notes   bool   // reports are JSON
	instead string // what does not happen after a signal
	mute    bool   // a lock that is not acquired is worth no message
	signals <-chan os.Signal
	began   time.Time   // the wait
	failing atomic.Bool // the last renewal failed
}

// acquire connects and acquires the lock, until a signal comes.
func (r *taker) acquire(parent context.Context, cfg config.Config, opts ...redlatch.AcquireOption) (*redlatch.Client, *redlatch.Hold, error) {
	ctx, cancel := context.WithCancelCause(parent)
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		r.cancelOnSignal(ctx, cancel)
	}()
	client, hold, err := r.lock(ctx, cfg, opts)
	cancel(nil)
	<-listening
	// The signal can come together with the lock. Then the lock must not stay.
	var signalled *ending
	if !errors.As(context.Cause(ctx), &signalled) {
		return client, hold, err
	}
	if err == nil {
		_ = r.giveBack(client, hold) // the exit code is that of the signal in any case
	}
	return nil, nil, r.endedBy(signalled)
}

func (r *taker) endedBy(sig *ending) error {
	return exit(sig.code(), errors.New(sig.Error()+", before "+r.instead))
}

func (r *taker) cancelOnSignal(ctx context.Context, cancel context.CancelCauseFunc) {
	for {
		select {
		case sig := <-r.signals:
			if supervise.Ends(sig) {
				cancel(&ending{sig})
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (r *taker) lock(ctx context.Context, cfg config.Config, opts []redlatch.AcquireOption) (*redlatch.Client, *redlatch.Hold, error) {
	r.began = time.Now()
	client, err := r.open(ctx, cfg)
	if err != nil && (r.waitLeft() > 0 || r.outage > 0) { // wait for the server, too, unless it refuses
		if r.watched() {
			r.report(fmt.Sprintf("waiting for the server: %v", err))
		}
		cfg.LazyOpen = true
		client, err = r.open(ctx, cfg)
	}
	if err != nil {
		return nil, nil, exit(exitUnavailable, err)
	}
	lock := r.locker(client)
	opts = append(opts, redlatch.WithNote(r.note))
	r.verbosef("waiting for the %s", r.wanted())
	began := time.Now()
	stopAnnouncing := r.announce(ctx, cfg, client, lock)
	hold, err := r.throughOutages(ctx, r.attempt(client, lock, opts))
	announced := stopAnnouncing()
	if err != nil {
		err = r.explain(ctx, cfg, lock, err)
		_ = client.Close() // always nil
		return nil, nil, err
	}
	if announced || r.verbose {
		text := fmt.Sprintf("acquired after %v", time.Since(began).Round(time.Millisecond))
		if r.permits == 0 { // Redis has no owner of a permit
			text += " as " + hold.Owner().String()
		}
		r.report(text)
	}
	return client, hold, nil
}

// locker returns the lock, the semaphore or the ticket.
func (r *taker) locker(client *redlatch.Client) redlatch.Locker {
	switch {
	case r.ticket != nil:
		return lockerOf(client, r.ticket.Kind, r.name).Ticket(r.ticket.String())
	case r.permits > 0: // with its total, in case Redis loses that during the wait
		return semaphore.NewExpirable(client, r.name, semaphore.Total(r.permits))
	default:
		return r.kind.lock(client, r.name)
	}
}

// attempt is a call of Lock. Before it, a semaphore must have the total of --permits.
func (r *taker) attempt(client *redlatch.Client, lock redlatch.Locker, opts []redlatch.AcquireOption) attempt {
	return func(ctx context.Context, wait time.Duration) (*redlatch.Hold, error) {
		began := time.Now()
		if s, is := lock.(*semaphore.Expirable); is {
			if err := r.agreeOnTotal(ctx, client, s, wait); err != nil {
				return nil, err
			}
		}
		if wait == noWaitLimit {
			return lock.Lock(ctx, opts...)
		}
		return lock.Lock(ctx, append(slices.Clip(opts), redlatch.WithWait(max(wait-time.Since(began), 0)))...)
	}
}

// open connects within the time of --wait, or a second if that is shorter: a server that works can
// need some time for it.
func (r *taker) open(ctx context.Context, cfg config.Config) (*redlatch.Client, error) {
	if r.wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(r.wait, time.Second))
		defer cancel()
	}
	return redlatch.Open(conn.WithReload(ctx, r.reload), cfg, redlatch.WithObserver(r))
}

// giveBack is release for work that has not begun. Another host can do it at once then, whatever
// --hold-at-least says.
func (r *taker) giveBack(client *redlatch.Client, hold *redlatch.Hold) error {
	ref.DropMinHold(ref.Get(hold))
	return r.release(client, hold)
}

// release releases the lock and closes the client, within releaseBound.
func (r *taker) release(client *redlatch.Client, hold *redlatch.Hold) error {
	ctx, cancel := context.WithTimeout(context.Background(), releaseBound)
	defer cancel()
	err := hold.Unlock(ctx)
	// If the Unlock is still in doubt, the client tries to settle it until ctx ends.
	_ = client.Shutdown(ctx)
	if err == nil {
		r.verbosef("released")
	}
	return err
}
