package libraries

import (
	"context"
	"errors"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// The sizes of go-redis's pool of connections.
const (
	defaultPool = 0 // 10 for each processor
	// RequestPool is larger than the default of a small machine, where requests would mostly wait for
	// a connection.
	RequestPool = 64
)

var redsyncLibrary = &Library{
	Name:     "redsync",
	About:    "go-redsync/redsync on go-redis",
	Module:   "github.com/go-redsync/redsync/v4",
	Requests: requests(redsyncService(RequestPool, redsync.WithExpiry(lease))),
	Service:  redsyncService(defaultPool),
}

var redislockLibrary = &Library{
	Name:     "redislock",
	About:    "bsm/redislock on go-redis",
	Module:   "github.com/bsm/redislock",
	Requests: requests(redislockService(RequestPool)),
	Sets:     sets(redislockSets),
	Service:  redislockService(defaultPool),
	Job:      redislockJob,
}

var rueidislockLibrary = &Library{
	Name:     "rueidislock",
	About:    "rueidislock, with one key for each lock, NoLoopTracking, and 3 s for a request",
	Module:   "github.com/redis/rueidis",
	Requests: requests(rueidislockService),
	Writes:   writersOf(rueidislockWriter),
	Job:      rueidislockJob,
}

func redsyncService(pool int, options ...redsync.Option) ServiceOpener {
	return func(_ context.Context, s Servers, _ bool) (Service, error) {
		c := redis.NewClient(&redis.Options{Addr: s.Master, PoolSize: pool})
		locks := redsync.New(goredis.NewPool(c))
		handle := func(ctx context.Context, name string, work Work) error {
			lock := locks.NewMutex(name, options...)
			if err := lock.LockContext(ctx); err != nil {
				return err
			}
			failed := work(ctx)
			_, err := lock.UnlockContext(context.WithoutCancel(ctx))
			return errors.Join(failed, err)
		}
		return Service{handle, func(context.Context) error { return c.Close() }}, nil
	}
}

func redislockService(pool int) ServiceOpener {
	return func(_ context.Context, s Servers, _ bool) (Service, error) {
		c := redis.NewClient(&redis.Options{Addr: s.Master, PoolSize: pool})
		locks := redislock.New(c)
		// By default, redislock does not wait at all. This interval is from its examples.
		options := &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)}
		handle := func(ctx context.Context, name string, work Work) error {
			lock, err := locks.Obtain(ctx, name, lease, options)
			if err != nil {
				return err
			}
			return errors.Join(work(ctx), lock.Release(context.WithoutCancel(ctx)))
		}
		return Service{handle, func(context.Context) error { return c.Close() }}, nil
	}
}

func rueidislockService(_ context.Context, s Servers, _ bool) (Service, error) {
	locks, err := newRueidisLocker(rueidis.ClientOption{InitAddress: []string{s.Master}, ForceSingleClient: true})
	handle := func(ctx context.Context, name string, work Work) error {
		held, unlock, err := locks.WithContext(ctx, name)
		if err != nil {
			return err
		}
		defer unlock()
		return work(held)
	}
	return Service{handle, func(context.Context) error { locks.Close(); return nil }}, err
}

func newRueidisLocker(client rueidis.ClientOption) (rueidislock.Locker, error) {
	return rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: client,
		KeyValidity:  lease, KeyMajority: 1,
		NoLoopTracking: true, // its documentation advises this for speed
		// The timeout of a request, 20 ms by default. After it, a caller waits for a change of its key,
		// which never comes for a free lock.
		TryNextAfter: 3 * time.Second,
	})
}
