package libraries

import (
	"context"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/launch/javaagent"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// Kind is a kind of lock that both Redlatch and Redisson have.
type Kind = javaagent.Kind

// The kinds that Library.OfKind accepts.
const (
	Plain  = javaagent.KindPlain
	Fair   = javaagent.KindFair
	Fenced = javaagent.KindFenced
	Write  = javaagent.KindWrite
	Read   = javaagent.KindRead
)

var redlatchLocks = map[Kind]func(*redlatch.Client, string) redlatch.Locker{
	Plain:  func(c *redlatch.Client, name string) redlatch.Locker { return rlock.New(c, name) },
	Fair:   func(c *redlatch.Client, name string) redlatch.Locker { return fairlock.New(c, name) },
	Fenced: func(c *redlatch.Client, name string) redlatch.Locker { return fencedlock.New(c, name) },
	Write:  func(c *redlatch.Client, name string) redlatch.Locker { return rwlock.New(c, name).Write() },
	Read:   func(c *redlatch.Client, name string) redlatch.Locker { return rwlock.New(c, name).Read() },
}

func redlatchOfKind(kind Kind) Opener {
	newLock := redlatchLocks[kind]
	return sets(func(ctx context.Context, s Servers) (setClient, error) {
		c, err := openRedlatch(ctx, s, config.Config{})
		lock := func(ctx context.Context, _ int, names []string) (func(context.Context) error, error) {
			members := make([]redlatch.Locker, len(names))
			for i, name := range names {
				members[i] = newLock(c, name)
			}
			lock := members[0]
			if len(members) > 1 {
				lock = multilock.New(members...)
			}
			hold, err := lock.Lock(ctx)
			return hold.Unlock, err
		}
		return setClient{lock, func(context.Context) error { return c.Close() }}, err
	})
}

// redissonDrawers has callers that draw their names inside the JVM.
type redissonDrawers struct {
	redissonClients
	kind Kind
}

func redissonOfKind(java *jvm.Lazy) func(Kind) Opener {
	return func(kind Kind) Opener {
		return func(ctx context.Context, s Servers, clients int) (Client, error) {
			opened, err := openRedissonClients(ctx, java, s, clients)
			return redissonDrawers{opened, kind}, err
		}
	}
}

func (r redissonDrawers) Run(ctx context.Context, load Load) (Outcome, error) {
	locks := r.locks(load, func(string) javaagent.Lock { return javaagent.Lock{Kind: r.kind, Name: itemPrefix(load)} })
	drawing := javaagent.Drawing{Names: load.Names, Among: load.Among, Hold: load.Work}
	result, err := r.agent.LoadDrawing(ctx, locks, drawing, load.Time)
	return javaOutcome(result), err
}
