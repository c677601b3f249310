package pubsub

import (
	"time"

	"github.com/cenkalti/backoff/v4"
)

const (
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// pacer gives the pauses between attempts. Reset starts again with the shortest pause. A pacer is
// for one goroutine.
type pacer struct{ backoff.BackOff }

func newPacer(schedule func() backoff.BackOff) pacer {
	if schedule == nil {
		schedule = defaultRetry
	}
	return pacer{schedule()}
}

// next is the pause before the next attempt. A schedule that ends starts again after maxPause: the
// Hub does not give up while there are members.
func (p *pacer) next() time.Duration {
	pause := p.NextBackOff()
	if pause == backoff.Stop {
		p.Reset()
		return maxPause
	}
	return pause
}

// defaultRetry is what Options.Retry documents.
func defaultRetry() backoff.BackOff {
	return backoff.NewExponentialBackOff(
		backoff.WithInitialInterval(firstPause),
		backoff.WithMaxInterval(maxPause),
		backoff.WithMultiplier(2),
		backoff.WithRandomizationFactor(0.5),
		backoff.WithMaxElapsedTime(0),
	)
}
