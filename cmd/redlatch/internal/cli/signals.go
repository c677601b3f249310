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

func (e *SignalError) Error() string { return "ended by signal: " + e.Signal.String() }

// ExitCode returns the exit code that shells report for a signal.
func (e *SignalError) ExitCode() int {
	if number, ok := e.Signal.(syscall.Signal); ok {
		return ExitSignalled + int(number)
	}
	return ExitSignalled
}

// SurviveSIGPIPE keeps this program at work when nobody reads its output any more. Otherwise its
// next line there ends it (SIGPIPE), and nobody cleans up. The commands that it starts get the
// signal as usual. After signal.Ignore they would not.
func SurviveSIGPIPE() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// CancelAfter cancels a context after some time; 0 is no limit. With a deadline, a request could report
// its end before the context does, and look like a failure.
func CancelAfter(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if d == 0 {
		return ctx, cancel
	}
	timer := time.AfterFunc(d, cancel)
	return ctx, func() { timer.Stop(); cancel() }
}

// Interruptible returns a context that the first SIGINT or SIGTERM cancels. A second one ends the
// program at once. finish stops listening and returns the signal that came, or nil. It can be
// called again.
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
