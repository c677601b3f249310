package main

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	atOnce     = 2 // shipments over all processes
	goroutines = 3 // of one process
)

// work takes jobs until stop ends, and returns when those that have begun are done.
func work(stop context.Context, client *redlatch.Client, jobs queue, ship shipper) {
	w := worker{client, jobs, semaphore.NewExpirable(client, "lock:shipping", semaphore.Total(atOnce)), ship}
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for stop.Err() == nil {
				if err := w.next(stop); err != nil {
					slog.Error("a job has failed", "error", err)
					time.Sleep(time.Second) // Redis can be away
				}
			}
		})
	}
	all.Wait()
}

type worker struct {
	client  *redlatch.Client
	jobs    queue
	permits *semaphore.Expirable
	ship    shipper
}

// next does one job, or puts it back. The permit comes first: until it is there, the ticket is
// unused, and any other worker can still have it.
func (w worker) next(stop context.Context) error {
	j, found, err := w.jobs.take(stop)
	if !found {
		return err
	}
	// stop ends the wait for the permit, but not the work under it.
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	carryOn := context.AfterFunc(stop, cancel)
	defer carryOn()
	begun := false
	err = redlatch.Run(ctx, w.permits, func(ctx context.Context) error {
		if !carryOn() {
			return nil
		}
		return redlatch.Run(ctx, fencedlock.New(w.client, "lock:order:"+j.Order).Ticket(j.Ticket), func(ctx context.Context) error {
			begun = true
			return w.finish(ctx, j)
		})
	})
	switch {
	case begun, errors.Is(err, redlatch.ErrTicketSpent), errors.Is(err, redlatch.ErrBadTicket):
		return err // its ticket holds nothing any more, so the order needs the front again
	case stop.Err() != nil:
		return w.jobs.putBack(ctx, j)
	default:
		return errors.Join(err, w.jobs.putBack(ctx, j))
	}
}

// finish ships an order under its lock, and counts it.
func (w worker) finish(ctx context.Context, j job) error {
	if err := w.ship(ctx, j.Order, redlatch.HoldOf(ctx).Token()); err != nil {
		return err
	}
	if err := countdown.New(w.client, j.Batch).CountDown(ctx); !errors.Is(err, redlatch.ErrPending) {
		return err
	}
	return nil // the client completes it; a repetition would count twice
}
