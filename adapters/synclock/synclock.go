// Package synclock adapts a lock to sync.Locker, for code that requires one, such as sync.NewCond.
//
//	mu := synclock.New(ctx, rlock.New(client, "lock:order:1001"))
//	mu.Lock()
//	defer mu.Unlock()
//
// A sync.Locker has no context and returns no error. If you can change the code, prefer
// [redlatch.Run], which does not have the limits below.
//
// # What is not guaranteed
//
//   - Your code is not notified if the lock is lost. It keeps running while another process holds
//     the lock.
//   - Lock has no wait limit, and waits through an outage of Redis.
//   - Lock panics if ctx is done or if waiting cannot help, for example after the client is closed.
//     Every later Lock panics too, so give [New] a context that lasts as long as the sync.Locker is
//     in use.
package synclock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/fault"
)

// New returns a sync.Locker. Its Lock method waits for the lock until ctx is done, even through an
// outage, and ignores any wait limit set on the lock or its client. If ctx is done or a permanent
// error occurs, Lock panics with the error, because a sync.Locker has no other way to report it.
//
// From then on, every Lock panics with this error, and Unlock does nothing. If Lock panics inside
// sync.Cond's Wait, the Unlock that Wait's caller has deferred is therefore harmless, and the
// original panic propagates. Unless a Lock has failed, Unlock panics if the sync.Locker is not
// locked.
//
// Unlock releases the lock, but cannot report that the lock was lost. After a loss, goroutines that
// share the sync.Locker still exclude each other, but they no longer exclude other processes. If
// you can, use redlatch.Run, which does not have these limits.
func New(ctx context.Context, lock redlatch.Locker) sync.Locker {
	return &locker{ctx: ctx, lock: lock, inside: make(chan struct{}, 1)}
}

// pause is between two attempts while the servers are out of order.
const pause = 100 * time.Millisecond

type locker struct {
	ctx  context.Context
	lock redlatch.Locker
	// inside is full as long as the lock is held or waited for. A goroutine that waits for a mutex
	// would stop the clock of testing/synctest, on which the waiting for the lock depends.
	inside chan struct{}
	hold   *redlatch.Hold
	// err is why Lock has panicked. It stays: if a later Lock could succeed, the deferred Unlock of
	// the one that has failed would release its hold.
	err error
}

func (l *locker) Lock() {
	l.inside <- struct{}{}
	if l.err != nil {
		<-l.inside
		panic(l.err)
	}
	err := errPanicked // stays so when a caller's code panics
	defer func() {
		if err != nil {
			l.err = err
			<-l.inside
		}
	}()
	l.hold, err = l.acquire()
	if err != nil {
		panic(err)
	}
}

var errPanicked = errors.New("synclock: the caller's code panicked in an earlier Lock")

func (l *locker) acquire() (*redlatch.Hold, error) {
	for {
		hold, err := l.lock.Lock(l.ctx)
		err = fault.OfAcquisition(l.lock, hold, err)
		if err == nil || l.ctx.Err() != nil || !fault.WaitingHelps(err) {
			return hold, err
		}
		select {
		case <-time.After(pause):
		case <-l.ctx.Done(): // the next Lock returns its error
		}
	}
}

func (l *locker) Unlock() {
	if l.err != nil {
		return
	}
	hold := l.hold
	if hold == nil {
		panic(fmt.Errorf("synclock: Unlock of %q, which is not locked", clip.Text(l.lock.Name())))
	}
	l.hold = nil
	// Without an answer the lock is released in the background.
	_ = hold.Unlock(context.WithoutCancel(l.ctx))
	<-l.inside
}
