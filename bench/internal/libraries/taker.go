package libraries

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/interop/javaagent"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// taker locks names, keeps them for a time, and unlocks them.
type taker interface {
	// take returns an error when ctx has ended before it had the locks.
	take(ctx context.Context, names []string, hold time.Duration) (visit, error)
	close(ctx context.Context) error
}

// visit is when a taker had its locks, by the clock that all processes of the machine share.
type visit struct {
	Asked, Acquired time.Time
	Released        time.Time // before the release was sent
}

// redlatchTaker is a client in this process.
type redlatchTaker struct{ client *redlatch.Client }

func (t redlatchTaker) take(ctx context.Context, names []string, hold time.Duration) (v visit, err error) {
	var locks []redlatch.Locker
	for _, name := range names {
		locks = append(locks, rlock.New(t.client, name))
	}
	lock := locks[0]
	if len(locks) > 1 {
		lock = multilock.New(locks...)
	}
	v.Asked = time.Now()
	held, err := lock.Lock(ctx)
	if err != nil {
		return v, err
	}
	v.Acquired = time.Now()
	time.Sleep(hold)
	v.Released = time.Now()
	return v, held.Unlock(context.WithoutCancel(ctx))
}

func (t redlatchTaker) close(context.Context) error { return t.client.Close() }

func redlatchTakers(ctx context.Context, s Servers, clients int) (takers []taker, err error) {
	for range clients {
		c, err := openRedlatch(ctx, s, config.Config{})
		if err != nil {
			return takers, err
		}
		takers = append(takers, redlatchTaker{c})
	}
	return takers, nil
}

// redissonTaker is a client in a JVM.
type redissonTaker struct {
	client *javaagent.Client
	agent  *javaagent.Agent // ends with the taker, unless it is nil
}

func (t *redissonTaker) take(ctx context.Context, names []string, hold time.Duration) (v visit, err error) {
	lock := javaagent.Plain(names[0])
	if len(names) > 1 {
		var members []javaagent.Lock
		for _, name := range names {
			members = append(members, javaagent.Plain(name))
		}
		lock = javaagent.Multi(members...)
	}
	section := t.client.StartSection(javaagent.Section{Lock: lock, CounterKey: "counter", InsideKey: "inside:" + names[0], Hold: hold},
		func(e javaagent.Event) {
			switch e.Kind {
			case "waiting":
				v.Asked = e.At
			case "acquired":
				v.Acquired = e.At
			case "released":
				v.Released = e.At
			}
		})
	select {
	case <-section.Done():
	case <-ctx.Done():
		// A multi-lock of Redisson that is interrupted sometimes goes on, or keeps a member for ever.
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if err := section.Stop(ending); err != nil {
			return v, err
		}
		if _, err := section.Wait(ending); err != nil {
			return v, err
		}
	}
	result, err := section.Wait(context.WithoutCancel(ctx))
	if err == nil && !result.Entered {
		err = context.Cause(ctx)
	}
	return v, err
}

// close gives up after a while: a JVM that multi-locks keep busy may never answer.
func (t *redissonTaker) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := t.client.Close(ctx)
	if t.agent != nil {
		err = errors.Join(err, t.agent.Close())
	}
	return err
}

func closeAll(ctx context.Context, takers []taker) error {
	var errs []error
	for _, t := range takers {
		errs = append(errs, t.close(ctx))
	}
	return errors.Join(errs...)
}
