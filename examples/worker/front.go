package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fencedlock"
)

// inQueue is how long a job may wait for a worker. Nobody renews its lock meanwhile.
const inQueue = 10 * time.Minute

// front hands the orders over, and waits until all are shipped.
func front(ctx context.Context, client *redlatch.Client, jobs queue, orders []string) error {
	// A new name for each batch, and its count before anybody counts down or waits.
	batch := countdown.New(client, "lock:batch:"+uuid.NewString())
	if _, err := batch.TrySetCount(ctx, int64(len(orders))); err != nil {
		return err
	}
	defer func() { _, _ = batch.Delete(context.WithoutCancel(ctx)) }() // an unfinished latch stays for ever
	for _, order := range orders {
		if err := handOver(ctx, fencedlock.New(client, "lock:order:"+order), jobs, job{Order: order, Batch: batch.Name()}); err != nil {
			return err
		}
	}
	// A worker that crashes never counts down, so the wait needs an end.
	limited, cancel := context.WithTimeout(ctx, 2*inQueue)
	defer cancel()
	if err := batch.Wait(limited); err != nil {
		return err
	}
	fmt.Println("all orders are shipped") // a latch also opens when Redis loses it: check what matters
	return nil
}

// handOver locks an order, and leaves the lock to a ticket in the queue.
func handOver(ctx context.Context, lock *fencedlock.Lock, jobs queue, j job) error {
	err := redlatch.Run(ctx, lock, func(ctx context.Context) (err error) {
		// Here a real front would check the order, and reserve its goods.
		j.Ticket, err = redlatch.HoldOf(ctx).Detach(ctx, inQueue)
		return err
	}, redlatch.WithWait(5*time.Second))
	if err != nil {
		return err
	}
	if err := jobs.add(ctx, j); err != nil {
		// Release also after a signal, or the order stays locked for nobody.
		return errors.Join(err, lock.Release(context.WithoutCancel(ctx), j.Ticket))
	}
	return nil
}
