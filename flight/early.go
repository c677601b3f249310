package flight

import (
	"context"
	"math/bits"
	"sync"
	"time"
)

// An early read is a call of get by a flight that still waits for the lock. Without early reads,
// all waiting processes would take the lock one after another, only to read. The wait goes on
// beside the read, so a read that misses, fails or panics costs neither the place nor time.
//
// Releases trigger the reads. Reads on a timer would grow with the length of a build, and could
// return a draft that the build has stored.

// valueFoundError is the cause of a wait that an early read has ended. The observer for Prometheus
// looks for its method ValueFound, so that no alert takes such waits for a stuck lock.
type valueFoundError struct{}

func (valueFoundError) Error() string { return "the value was found without the lock" }
func (valueFoundError) ValueFound()   {}

// startEarlyReads reads after signals on released, and calls endWait when it has found the value.
//
// stop returns that value, also to later calls. It cancels a running read, which may itself wait
// for the lock. It then awaits that read for up to grace, so that calls of get do not overlap.
func (f *flight[V]) startEarlyReads(ctx context.Context, get getFunc[V], endWait context.CancelCauseFunc,
) (released chan struct{}, stop func() (value V, found bool)) {
	released = make(chan struct{}, 1)
	result := make(chan V, 1)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(result)
		if value, found := f.readAfterReleases(ctx, get, released); found {
			result <- value
			if ctx.Err() == nil { // or stop may have missed the value, and endWait would cancel a build
				endWait(valueFoundError{})
			}
		}
	}()
	return released, sync.OnceValues(func() (value V, found bool) {
		cancel()
		select {
		case value, found = <-result:
		case <-time.After(grace):
		}
		return value, found
	})
}

// readAfterReleases reads after the 1st, 2nd, 4th, 8th … release. If all builds fail, a read after
// each release would make the reads grow with the square of the fleet.
func (f *flight[V]) readAfterReleases(ctx context.Context, get getFunc[V], released <-chan struct{}) (value V, found bool) {
	for releases := uint(1); !found && ctx.Err() == nil; releases++ {
		select {
		case <-ctx.Done():
		case <-released:
			if bits.OnesCount(releases) == 1 {
				value, found = f.readForAllCallers(ctx, get)
			}
		}
	}
	return value, found
}

// readForAllCallers returns a value that get has read after the last caller joined. A caller that
// joins during a read may have invalidated that read's value, so get runs once more then.
func (f *flight[V]) readForAllCallers(ctx context.Context, get getFunc[V]) (value V, found bool) {
	for ctx.Err() == nil {
		joined := f.joined.Load()
		value, err := f.call(ctx, func(ctx context.Context) (value V, err error) {
			value, found, err = get(ctx)
			return value, err
		})
		if !found || err != nil {
			break
		}
		f.closeToCallers()
		if f.joined.Load() == joined {
			return value, true
		}
	}
	return value, false
}
