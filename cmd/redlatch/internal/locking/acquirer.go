// Package locking acquires a lock or a permit for "redlatch run" and "redlatch acquire". [Flags]
// fill in [Options]. With these, an [Acquirer] connects, waits through contention and outages, and
// tells the user why it waits.
package locking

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
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	noWaitLimit = time.Duration(-1)
	// ReleaseTimeout is how long a release may take.
	ReleaseTimeout = 5 * time.Second
)

// Options say what an [Acquirer] acquires, how it waits, and what it reports.
type Options struct {
	Name    string         // the lock's name, before the name mapper is applied
	Kind    string         // a name in [target.Kinds], or [ticket.Permits]
	Permits int            // the semaphore's total; 0 for a lock
	Resize  bool           // change the semaphore's total if it differs from Permits
	Ticket  *ticket.Ticket // if not nil, take the lock over from this ticket
	Note    string         // stored with the hold

	Wait    time.Duration       // 0 means one attempt, and noWaitLimit means no limit
	Outage  time.Duration       // how long to keep waiting during each outage of the server
	Reload  conn.ConfigReloader // refreshes the credentials for each new connection
	Signals <-chan os.Signal    // a terminating signal cancels the acquisition

	ConflictCode  int    // the exit code if the lock stays busy
	QuietConflict bool   // report a busy lock only on a terminal or with Verbose
	Verbose       bool   // report each step
	JSON          bool   // write reports as JSON
	ServerFlags   string // repeated in the commands that reports propose
	NextStep      string // completes the message "stopped by signal, before …"
}

// Acquirer acquires and releases one lock or permit, and reports its progress on stderr.
type Acquirer struct {
	opts           Options
	std            cli.Stdio
	reports        *backlog    // queues the reports for std.Err
	silent         bool        // a busy lock gives an exit code, but no message
	began          time.Time   // when the wait began
	renewalFailing atomic.Bool // the last renewal failed
}

// NewAcquirer returns an Acquirer. It does not connect yet.
func NewAcquirer(std cli.Stdio, opts Options) *Acquirer {
	a := &Acquirer{opts: opts, std: std, reports: newBacklog(std.Err)}
	a.silent = opts.QuietConflict && !a.wantsProgress()
	return a
}

// Acquire connects, and waits for the lock or permit. A terminating signal cancels the wait. On
// success, the caller must end the hold and close the client, as [Acquirer.Release] does. On
// failure, the client is closed, and the error has an exit code.
func (a *Acquirer) Acquire(parent context.Context, cfg config.Config, opts ...redlatch.AcquireOption) (*redlatch.Client, *redlatch.Hold, error) {
	ctx, cancel := context.WithCancelCause(parent)
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		a.cancelOnSignal(ctx, cancel)
	}()
	client, hold, err := a.connectAndLock(ctx, cfg, opts)
	cancel(nil)
	<-listening
	// A signal can arrive just as the lock is granted. The lock is then released.
	var signalled *cli.SignalError
	if !errors.As(context.Cause(ctx), &signalled) {
		return client, hold, err
	}
	if err == nil {
		_ = a.GiveBack(client, hold) // the signal decides the exit code, even if the release fails
	}
	return nil, nil, a.signalExitError(signalled)
}

func (a *Acquirer) connectAndLock(ctx context.Context, cfg config.Config, opts []redlatch.AcquireOption) (*redlatch.Client, *redlatch.Hold, error) {
	a.began = time.Now()
	client, err := a.openClient(ctx, cfg)
	mayWait := a.waitLeft() > 0 || a.opts.Outage > 0 // these flags also allow waiting for the server
	if err != nil && mayWait && !conn.IsUnsafeServer(err) {
		if a.wantsProgress() {
			a.Report(fmt.Sprintf("waiting for the server: %v", err))
		}
		cfg.LazyOpen = true
		client, err = a.openClient(ctx, cfg)
	}
	if err != nil {
		return nil, nil, cli.Exit(cli.ExitUnavailable, err)
	}
	lock := a.locker(client)
	opts = append(opts, redlatch.WithNote(a.opts.Note))
	a.verbosef("waiting for the %s", a.Noun())
	began := time.Now()
	stopAnnouncing := a.announceHolderLater(ctx, cfg, client, lock)
	hold, err := a.throughOutages(ctx, a.attempt(client, lock, opts))
	announced := stopAnnouncing()
	if err == nil || !a.silent {
		a.warnIfUnchecked(client)
	}
	if err != nil {
		err = a.explainLockError(ctx, cfg, lock, err)
		_ = client.Close() // Close always returns nil
		return nil, nil, err
	}
	if announced || a.opts.Verbose {
		text := fmt.Sprintf("acquired after %v", time.Since(began).Round(time.Millisecond))
		if a.opts.Permits == 0 { // Redis stores no owner for a permit
			text += " as " + hold.Owner().String()
		}
		a.Report(text)
	}
	a.flushBriefly(ctx, hold)
	return client, hold, nil
}

// locker returns the Locker to acquire. Depending on the options, the Locker resumes a ticket,
// takes a permit of a semaphore, or takes a lock.
func (a *Acquirer) locker(client *redlatch.Client) redlatch.Locker {
	switch {
	case a.opts.Ticket != nil:
		return target.LockerOf(client, a.opts.Ticket.Kind, a.opts.Name).Ticket(a.opts.Ticket.String())
	case a.opts.Permits > 0: // Total restores the semaphore if Redis loses it during the wait
		return semaphore.NewExpirable(client, a.opts.Name, semaphore.Total(a.opts.Permits))
	default:
		return target.LockerOf(client, a.opts.Kind, a.opts.Name)
	}
}

// openClient returns a new client. A positive --wait limits the time to connect. The limit is at
// least one second, because even a healthy server can need that long.
func (a *Acquirer) openClient(ctx context.Context, cfg config.Config) (*redlatch.Client, error) {
	if a.opts.Wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(a.opts.Wait, time.Second))
		defer cancel()
	}
	options := []redlatch.Option{redlatch.WithObserver(a), session.WithReload[redlatch.Option](a.opts.Reload)}
	if a.opts.Ticket != nil {
		options = append(options, session.AcceptUnsafeServers[redlatch.Option]())
	}
	return redlatch.Open(ctx, cfg, options...)
}

// GiveBack is like [Acquirer.Release], but ignores --hold-at-least. Use it when the work has not
// started, so that another host can do the work at once.
func (a *Acquirer) GiveBack(client *redlatch.Client, hold *redlatch.Hold) error {
	ref.DropMinHold(ref.InternalOf(hold))
	return a.Release(client, hold)
}

// Release releases the lock and closes the client, within [ReleaseTimeout].
func (a *Acquirer) Release(client *redlatch.Client, hold *redlatch.Hold) error {
	ctx, cancel := context.WithTimeout(context.Background(), ReleaseTimeout)
	defer cancel()
	err := hold.Unlock(ctx)
	// If the reply to Unlock was lost, Shutdown keeps trying to release the lock until ctx ends.
	_ = client.Shutdown(ctx)
	if err == nil {
		a.verbosef("released")
	}
	return err
}

// UnlessSignalled calls write, and returns its error. If a terminating signal arrives,
// UnlessSignalled fails at once, even while write is blocked on a full pipe.
func (a *Acquirer) UnlessSignalled(ctx context.Context, write func() error) error {
	if sig := a.pendingSignal(); sig != nil {
		return a.signalExitError(sig)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	written := make(chan error, 1)
	go func() {
		written <- write()
		cancel(nil)
	}()
	a.cancelOnSignal(ctx, cancel)
	sig := a.pendingSignal() // a signal right after the write has probably killed the reader too
	if sig != nil || errors.As(context.Cause(ctx), &sig) {
		return a.signalExitError(sig)
	}
	return <-written
}

func (a *Acquirer) cancelOnSignal(ctx context.Context, cancel context.CancelCauseFunc) {
	for {
		select {
		case sig := <-a.opts.Signals:
			if supervise.Ends(sig) {
				cancel(&cli.SignalError{Signal: sig})
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// pendingSignal returns a terminating signal that has already arrived, or nil. It does not block.
func (a *Acquirer) pendingSignal() *cli.SignalError {
	for len(a.opts.Signals) > 0 {
		if sig := <-a.opts.Signals; supervise.Ends(sig) {
			return &cli.SignalError{Signal: sig}
		}
	}
	return nil
}

func (a *Acquirer) signalExitError(sig *cli.SignalError) error {
	return cli.Exit(sig.ExitCode(), errors.New(sig.Error()+", before "+a.opts.NextStep))
}
