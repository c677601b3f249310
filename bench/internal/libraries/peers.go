package libraries

import (
	"context"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

var redsyncLibrary = &Library{
	Name:    "redsync",
	About:   "go-redsync/redsync on go-redis",
	Module:  "github.com/go-redsync/redsync/v4",
	Service: redsyncService,
	Pairs: inProcess(func(_ context.Context, s Servers) (client, error) {
		c := redis.NewClient(&redis.Options{Addr: s.Master})
		locks := redsync.New(goredis.NewPool(c))
		section := func(name string, _ bool) section {
			lock := locks.NewMutex(name, redsync.WithExpiry(lease))
			return func(ctx context.Context) error {
				if err := lock.LockContext(ctx); err != nil {
					return err
				}
				if held, err := lock.UnlockContext(ctx); !held || err != nil {
					return fmt.Errorf("unlock: held %v: %w", held, err)
				}
				return nil
			}
		}
		return client{section, c.Close}, nil
	}),
}

var redislockLibrary = &Library{
	Name:    "redislock",
	About:   "bsm/redislock on go-redis",
	Module:  "github.com/bsm/redislock",
	Sets:    sets(redislockSets),
	Service: redislockService,
	Job:     redislockJob,
	Pairs: inProcess(func(_ context.Context, s Servers) (client, error) {
		c := redis.NewClient(&redis.Options{Addr: s.Master})
		locks := redislock.New(c)
		section := func(name string, _ bool) section {
			return func(ctx context.Context) error {
				lock, err := locks.Obtain(ctx, name, lease, nil)
				if err != nil {
					return err
				}
				return lock.Release(ctx)
			}
		}
		return client{section, c.Close}, nil
	}),
}

var rueidislockLibrary = &Library{
	Name:   "rueidislock",
	About:  "rueidislock, with one key for each lock, and 3 s for a request",
	Module: "github.com/redis/rueidis",
	Job:    rueidislockJob,
	Pairs: inProcess(func(_ context.Context, s Servers) (client, error) {
		locks, err := newRueidisLocker(rueidis.ClientOption{InitAddress: []string{s.Master}, ForceSingleClient: true})
		if err != nil {
			return client{}, err
		}
		section := func(name string, _ bool) section {
			return func(ctx context.Context) error {
				_, unlock, err := locks.WithContext(ctx, name)
				if err != nil {
					return err
				}
				unlock()
				return nil
			}
		}
		return client{section, func() error { locks.Close(); return nil }}, nil
	}),
}

func newRueidisLocker(client rueidis.ClientOption) (rueidislock.Locker, error) {
	return rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: client,
		KeyValidity:  lease, KeyMajority: 1,
		// The timeout of a request, 20 ms by default. After it, a caller waits for a change of its key,
		// which never comes for a free lock.
		TryNextAfter: 3 * time.Second,
	})
}
