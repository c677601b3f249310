package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/supervise"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	noWaitLimit = time.Duration(-1)
	// releaseBound is how long a release may take.
	releaseBound = 5 * time.Second
)

// taker acquires one lock or permit, and says what happens to it.
type taker struct {
	*takeFlags
	std     cli.Stdio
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
	var signalled *cli.SignalError
	if !errors.As(context.Cause(ctx), &signalled) {
		return client, hold, err
	}
	if err == nil {
		_ = r.giveBack(client, hold) // the exit code is that of the signal in any case
	}
	return nil, nil, r.endedBy(signalled)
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
		return nil, nil, cli.Exit(cli.ExitUnavailable, err)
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
		return target.LockerOf(client, r.ticket.Kind, r.name).Ticket(r.ticket.String())
	case r.permits > 0: // with its total, in case Redis loses that during the wait
		return semaphore.NewExpirable(client, r.name, semaphore.Total(r.permits))
	default:
		return r.kind.Lock(client, r.name)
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
	return redlatch.Open(conn.WithReload(ctx, r.Reload), cfg, redlatch.WithObserver(r))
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

// unlessSignalled prints, but does not wait for a reader that hangs when a signal comes.
func (r *taker) unlessSignalled(ctx context.Context, write func() error) error {
	if sig := r.pendingSignal(); sig != nil {
		return r.endedBy(sig)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	written := make(chan error, 1)
	go func() {
		written <- write()
		cancel(nil)
	}()
	r.cancelOnSignal(ctx, cancel)
	sig := r.pendingSignal() // it has probably ended the reader, too
	if sig != nil || errors.As(context.Cause(ctx), &sig) {
		return r.endedBy(sig)
	}
	if err := <-written; err != nil {
		return cli.Exit(cli.ExitUnavailable, fmt.Errorf("the ticket can't be printed: %w", err))
	}
	return nil
}

func (r *taker) cancelOnSignal(ctx context.Context, cancel context.CancelCauseFunc) {
	for {
		select {
		case sig := <-r.signals:
			if supervise.Ends(sig) {
				cancel(&cli.SignalError{Signal: sig})
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// pendingSignal returns a signal that has come to end this program, or nil.
func (r *taker) pendingSignal() *cli.SignalError {
	for len(r.signals) > 0 {
		if sig := <-r.signals; supervise.Ends(sig) {
			return &cli.SignalError{Signal: sig}
		}
	}
	return nil
}

func (r *taker) endedBy(sig *cli.SignalError) error {
	return cli.Exit(sig.ExitCode(), errors.New(sig.Error()+", before "+r.instead))
}
