package libraries

// The sections of Library.Nested and Library.Transfers. Each has two acquisitions.

import (
	"context"
	"fmt"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/launch/javaagent"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// redlatchSections opens clients with the default settings, whose callers repeat a section.
func redlatchSections(sectionOf func(c *redlatch.Client, name string) section) Opener {
	return inProcess(func(ctx context.Context, s Servers) (client, error) {
		c, err := openRedlatch(ctx, s, config.Config{})
		if err != nil {
			return client{}, err
		}
		return client{func(name string, _ bool) section { return sectionOf(c, name) }, c.Close}, nil
	})
}

func nestedSection(c *redlatch.Client, name string) section {
	lock := rlock.New(c, name)
	return func(ctx context.Context) error {
		return redlatch.Run(ctx, lock, func(ctx context.Context) error {
			return redlatch.Run(ctx, lock, func(context.Context) error { return nil })
		})
	}
}

func transferSection(c *redlatch.Client, name string) section {
	both := multilock.New(fencedlock.New(c, name+":from"), fencedlock.New(c, name+":to"))
	return func(ctx context.Context) error {
		return redlatch.Run(ctx, both, func(ctx context.Context) error {
			if tokens := redlatch.HoldOf(ctx).Tokens(); len(tokens) != 2 {
				return fmt.Errorf("a transfer has got the tokens %v", tokens)
			}
			return nil
		})
	}
}

func nestedInJava(name string) javaagent.Lock {
	return javaagent.Multi(javaagent.Plain(name), javaagent.Plain(name))
}

// transferInJava takes the locks one by one, because Redisson's multi-lock returns no tokens.
func transferInJava(name string) javaagent.Lock {
	return javaagent.Multi(javaagent.Fenced(name+":from"), javaagent.Fenced(name+":to"))
}

// oneByOneClients are clients of Redisson whose callers take the members of a lock one by one.
type oneByOneClients struct {
	redissonClients
	lockOf func(name string) javaagent.Lock
}

func redissonOneByOne(java *jvm.Lazy, lockOf func(name string) javaagent.Lock) Opener {
	return func(ctx context.Context, s Servers, clients int) (Client, error) {
		opened, err := openRedissonClients(ctx, java, s, clients)
		return oneByOneClients{opened, lockOf}, err
	}
}

func (r oneByOneClients) Run(ctx context.Context, load Load) (Outcome, error) {
	result, err := r.agent.LoadOneByOne(ctx, r.locks(load, r.lockOf), load.Time)
	return javaOutcome(result), err
}
