// Package ports is the Go code of docs/migration-java.md. test/docs checks that the page shows this
// file without its comments. interop compares the code with Redisson, and test/thirdparty/sqlite
// runs the transaction.
//
//nolint:errcheck // the manual defers Rollback and Unlock as users do
package ports

import (
	"cmp"
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// WithLock is an aspect around tryLock(wait, lease, unit).
func WithLock(ctx context.Context, lock redlatch.Locker, wait, lease time.Duration,
	work func(context.Context) error,
) error {
	opts := []redlatch.AcquireOption{redlatch.WithWait(max(wait, 0))}
	if lease > 0 {
		opts = append(opts, redlatch.WithLease(lease))
	}
	return redlatch.Run(ctx, lock, work, opts...)
}

// CommitIfHeld asks isHeldByCurrentThread() before a commit.
func CommitIfHeld(ctx context.Context, lock *rlock.Lock, hold *redlatch.Hold, commit func() error) error {
	held, err := lock.IsHeldBy(ctx, hold.Owner())
	if err == nil && !held {
		return redlatch.ErrLost
	}
	if err := cmp.Or(hold.Err(), err); err != nil {
		return err
	}
	return commit()
}

// RequestLocks has the holds of one request by their keys, with the newest hold last.
type RequestLocks map[string][]*redlatch.Hold

// Lock is a helper's lock(key). It returns the context for the work.
func (r RequestLocks) Lock(ctx context.Context, client *redlatch.Client, key string,
	opts ...redlatch.AcquireOption,
) (context.Context, error) {
	if n := len(r[key]); n > 0 {
		ctx = r[key][n-1].Context()
	}
	hold, err := rlock.New(client, key).Lock(ctx, opts...)
	if err == nil {
		r[key] = append(r[key], hold)
	}
	return hold.Context(), err
}

// Release is a helper's release(key).
func (r RequestLocks) Release(ctx context.Context, key string) error {
	last := len(r[key]) - 1
	if last < 0 {
		return redlatch.ErrNotHeld
	}
	hold := r[key][last]
	r[key] = r[key][:last]
	return hold.Unlock(ctx)
}

// Reserve takes a lock or a permit that another request releases.
func Reserve(ctx context.Context, lock redlatch.Locker, lease time.Duration) (ticket string, err error) {
	hold, err := lock.TryLock(ctx)
	if err != nil {
		return "", err
	}
	defer hold.Unlock(ctx)
	return hold.Detach(ctx, lease)
}

// Downgrade takes the read lock under the write lock, and then releases the write lock.
func Downgrade(ctx context.Context, lock *rwlock.Lock, write, read func(context.Context) error) error {
	writing, err := lock.Write().Lock(ctx)
	if err != nil {
		return err
	}
	defer writing.Unlock(ctx)
	if err := write(writing.Context()); err != nil {
		return err
	}

	sameOwner, end := context.WithCancel(context.WithoutCancel(writing.Context()))
	defer end()
	stop := context.AfterFunc(ctx, end)
	defer stop()
	return redlatch.Run(sameOwner, lock.Read(), func(ctx context.Context) error {
		if err := writing.Unlock(ctx); err != nil {
			return err
		}
		return read(ctx)
	})
}
