package wait

import "context"

type sleepSignalKey struct{}

// WithSleepSignal returns a context whose calls run signal each time before they sleep for a lock.
// A test needs that moment to queue its calls in a known order. signal must not block.
func WithSleepSignal(ctx context.Context, signal func()) context.Context {
	return context.WithValue(ctx, sleepSignalKey{}, signal)
}

// SignalSleep runs the function that WithSleepSignal has added to ctx, if there is any.
func SignalSleep(ctx context.Context) {
	if signal, ok := ctx.Value(sleepSignalKey{}).(func()); ok {
		signal()
	}
}
