package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// SignalError is the cause of a context that a signal has cancelled.
type SignalError struct{ Signal os.Signal }

func (e *SignalError) Error() string { return "stopped by signal: " + e.Signal.String() }

// ExitCode returns the exit code that shells report for a signal.
func (e *SignalError) ExitCode() int {
	if number, ok := e.Signal.(syscall.Signal); ok {
		return ExitSignalled + int(number)
	}
	return ExitSignalled
}

// SurviveSIGPIPE keeps a write to a closed pipe from killing the process before it has cleaned up.
// It does not use signal.Ignore, because child processes would inherit that setting.
func SurviveSIGPIPE() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// CancelAfter returns a context that is cancelled after d, or never if d is 0. The context has no
// deadline on purpose. With a deadline, a request could time out just before ctx.Err is set, which
// would look like a server failure.
func CancelAfter(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if d == 0 {
		return ctx, cancel
	}
	timer := time.AfterFunc(d, cancel)
	return ctx, func() { timer.Stop(); cancel() }
}

// Interruptible returns a context that the first SIGINT or SIGTERM cancels. A second signal kills
// the process. finish stops listening, and returns the received signal or nil. finish may be called
// more than once.
func Interruptible(parent context.Context) (ctx context.Context, finish func() *SignalError) {
	ctx, cancel := context.WithCancelCause(parent)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	var caught *SignalError
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case sig := <-signals:
			signal.Stop(signals)
			caught = &SignalError{sig}
			cancel(caught)
		case <-ctx.Done():
		}
	}()
	return ctx, func() *SignalError {
		signal.Stop(signals)
		cancel(nil)
		<-done
		return caught
	}
}
