package libraries

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"
)

// multi opens clients that each lock three names out of a circle, in the order of the circle. So
// each shares two of them with its neighbours, and the orders of all together are a circle, too.
func multi(open func(ctx context.Context, s Servers, clients int) ([]taker, error)) Opener {
	return func(ctx context.Context, s Servers, clients int) (Client, error) {
		takers, err := open(ctx, s, clients)
		if err != nil {
			return nil, errors.Join(err, closeAll(ctx, takers))
		}
		return multiClients(takers), nil
	}
}

type multiClients []taker

// multiHold is how long the names are kept.
const multiHold = 2 * time.Millisecond

// Run begins no further section when the time is over. It waits for those that have begun: a
// multi-lock of Redisson that is interrupted can keep a member for ever.
func (m multiClients) Run(ctx context.Context, load Load) (Outcome, error) {
	var mu sync.Mutex // guards times and errs
	var times []time.Duration
	var errs []error
	began := time.Now()
	var all sync.WaitGroup
	for i, t := range m {
		names := make([]string, 3)
		for j := range names {
			names[j] = load.Prefix + "order:" + strconv.Itoa((i+j)%len(m))
		}
		all.Go(func() {
			for time.Since(began) < load.Time {
				v, err := t.take(ctx, names, multiHold)
				mu.Lock()
				times, errs = append(times, v.Released.Sub(v.Asked)), append(errs, err)
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return Outcome{}, err
	}
	return outcomeOf(times)
}

func (m multiClients) Close(ctx context.Context) error { return closeAll(ctx, m) }
