package docs_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// This file has the manual's recipes word for word. recipes_test.go compares and runs them.

type task = func(context.Context) error

//nolint:errcheck // the manual defers Unlock as users do
func packAndShip(ctx context.Context, client *redlatch.Client, pack task, ship func(context.Context, string) error) error {
	lock := rlock.New(client, "lock:order:1001")

	// Wait for 5 s at most.
	hold, err := lock.Lock(ctx, redlatch.WithWait(5*time.Second))
	switch {
	case errors.Is(err, redlatch.ErrNotAcquired):
		return nil // another owner has it: try later
	case err != nil:
		return err // such as ErrUnavailable: Redis is not responding
	}
	defer hold.Unlock(ctx) // releases even if ctx has ended by then

	// Use the hold's context, which is cancelled if the lock is lost.
	if err := pack(hold.Context()); err != nil {
		return err
	}
	if err := hold.Err(); err != nil {
		return err // check again before a step that can't be undone
	}
	return ship(hold.Context(), "1001")
}

func lead(ctx context.Context, client *redlatch.Client, bill task) error {
	err := leader.Run(ctx, rlock.New(client, "lock:billing:leader"), func(ctx context.Context) error {
		return bill(ctx) // ctx is cancelled when this process stops leading
	}, redlatch.WithNote("10.0.0.7:8080")) // for the followers
	return err
}

func bookAndCancel(ctx context.Context, client *redlatch.Client) error {
	seats := semaphore.New(client, "lock:seats")
	if _, err := seats.TrySetPermits(ctx, 100); err != nil { // false if it was set before
		return err
	}
	err := seats.Acquire(ctx, 2, redlatch.WithWait(time.Second))
	if err != nil {
		return err // nothing was taken
	}
	err = seats.Release(ctx, 2) // if the booking is cancelled
	if err != nil && !errors.Is(err, redlatch.ErrPending) {
		return err // nothing was released
	}
	return nil
}

//nolint:ineffassign,staticcheck,wastedassign // the manual shows the calls of several processes
func loadAndWait(ctx context.Context, client *redlatch.Client) error {
	loaded := countdown.New(client, "lock:loaded")
	_, err := loaded.TrySetCount(ctx, 3) // first: a latch without a count is open
	err = loaded.CountDown(ctx)          // in each of three workers; see ErrPending
	err = loaded.Wait(ctx)               // wherever their results are needed
	return err
}

func onStop(ctx context.Context, client *redlatch.Client, cancelLeader context.CancelFunc) error {
	defer client.Close()
	cancelLeader() // or Drain waits for leader.Run until its limit
	if deadline, ok := ctx.Deadline(); ok {
		early, cancel := context.WithDeadline(ctx, deadline.Add(-2*time.Second)) // Close needs time
		defer cancel()
		ctx = early
	}
	return client.Drain(ctx)
}

type mutex struct {
	lock redlatch.Locker
	hold *redlatch.Hold
}

func (m *mutex) Lock(ctx context.Context) (lost <-chan struct{}, err error) {
	hold, err := m.lock.Lock(redlatch.WithoutOwner(ctx)) // never a re-entry
	if err != nil {
		return nil, err // an earlier hold stays
	}
	m.hold = hold
	return hold.Lost(), nil
}

func (m *mutex) Unlock(ctx context.Context) error { return m.hold.Unlock(ctx) }

type namedLocks struct {
	client *redlatch.Client
	holds  sync.Map
}

// name is the whole name, such as "lock:order:1001", or the name that Java uses.
func (n *namedLocks) Lock(ctx context.Context, name string) error {
	hold, err := rlock.New(n.client, name).Lock(redlatch.WithoutOwner(ctx))
	if err != nil {
		return err
	}
	if _, found := n.holds.LoadOrStore(name, hold); found {
		return errors.Join(fmt.Errorf("a lost hold of %s still awaits Unlock", name), hold.Unlock(ctx))
	}
	return nil
}

func (n *namedLocks) Unlock(ctx context.Context, name string) error {
	hold, found := n.holds.LoadAndDelete(name)
	if !found {
		return redlatch.ErrNotHeld
	}
	return hold.(*redlatch.Hold).Unlock(ctx)
}

// The recipe for tickets uses these variables, so its tests can't run in parallel.
var (
	client *redlatch.Client
	ship   func(ctx context.Context, id string) error
)

func produce(ctx context.Context, id string, send func(id, ticket string) error) error {
	lock := rlock.New(client, "lock:order:"+id)
	var ticket string
	err := redlatch.Run(ctx, lock, func(ctx context.Context) (err error) {
		ticket, err = redlatch.HoldOf(ctx).Detach(ctx, 10*time.Minute)
		return err
	})
	if err != nil {
		return err
	}
	if err := send(id, ticket); err != nil {
		return errors.Join(err, lock.Release(context.WithoutCancel(ctx), ticket))
	}
	return nil
}

func work(ctx context.Context, id, ticket string) error {
	lock := rlock.New(client, "lock:order:"+id).Ticket(ticket)
	return redlatch.Run(ctx, lock, func(ctx context.Context) error { return ship(ctx, id) })
}
