package wait

import "context"

type sleepSignalKey struct{}

// WithSleepSignal returns a context that makes a call run signal each time before it sleeps for a
// lock. Tests use the signal to queue their calls in a known order. signal must not block.
func WithSleepSignal(ctx context.Context, signal func()) context.Context {
	return context.WithValue(ctx, sleepSignalKey{}, signal)
}

// SignalSleep runs the function that WithSleepSignal has added to ctx, if there is any.
func SignalSleep(ctx context.Context) {
	if signal, ok := ctx.Value(sleepSignalKey{}).(func()); ok {
		signal()
	}
}
