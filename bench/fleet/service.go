package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// serviceEnv tells this program to be a service in Go. Service.java is the same in Java.
//
// A service reads one line of JSON with its network, and answers with its version. Then it answers
// each job with its sections. It ends with its input, or with a message on stderr.
const serviceEnv = "REDLATCH_BENCH_SERVICE"

// network is how a service reaches the servers.
type network struct {
	Address string            `json:"address"` // of one proxy
	Cluster string            `json:"cluster"` // empty, "sharded" or "plain"
	Proxies map[string]string `json:"proxies"` // by the address of their server
}

// job is a service's part in a run. Times are in microseconds, and moments count from 1970.
//
// A job without a kind only opens or closes clients, which takes too long for the start of a run.
type job struct {
	Kind     string    `json:"kind"`
	Name     string    `json:"name"`
	Permits  int       `json:"permits"` // of a semaphore
	Clients  int       `json:"clients"` // of small services; 0: the process's own
	Callers  int       `json:"callers"` // of each client
	Fresh    bool      `json:"fresh"`   // a caller opens a client for each section
	Arrivals []arrival `json:"arrivals,omitempty"`
	Work     int64     `json:"work"`
	Pause    int64     `json:"pause"`
	Start    int64     `json:"start"`
	End      int64     `json:"end"` // no caller asks for the lock after it, but those that wait go on
}

// arrival is a request that comes whether or not earlier ones are done.
type arrival struct {
	After  int64 `json:"after"` // the start
	Client int   `json:"client"`
}

// section is when a caller asked for the lock, had got it, and was about to release it.
type section struct {
	Asked int64 `json:"asked"`
	Began int64 `json:"began"`
	Ended int64 `json:"ended"`
}

func serve(ctx context.Context) error {
	// A service waits for work in the network poller. A blocking read would delay its messages.
	if err := syscall.SetNonblock(syscall.Stdin, true); err != nil {
		return err
	}
	in, out := json.NewDecoder(os.NewFile(0, "stdin")), json.NewEncoder(os.Stdout)
	var n network
	if err := in.Decode(&n); err != nil {
		return err
	}
	own, err := redlatch.Open(ctx, n.config(), redlatch.WithLogger(nil))
	if err != nil {
		return err
	}
	defer own.Close()
	all := &clients{network: n, own: own}
	defer all.shrink(0)
	for answer := any(runtime.Version()); ; {
		if err := out.Encode(answer); err != nil {
			return err
		}
		var j job
		if err := in.Decode(&j); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		answer, err = j.run(ctx, all)
		if err != nil {
			return err
		}
	}
}

// clients are those of a process.
type clients struct {
	network network
	own     *redlatch.Client
	small   []*redlatch.Client
}

// resize keeps n clients of small services open, and returns them, or for 0 the process's own.
func (c *clients) resize(ctx context.Context, n int) ([]*redlatch.Client, error) {
	c.shrink(n)
	for len(c.small) < n {
		client, err := redlatch.Open(ctx, c.network.config(), redlatch.WithLogger(nil))
		if err != nil {
			return nil, err
		}
		c.small = append(c.small, client)
	}
	if n == 0 {
		return []*redlatch.Client{c.own}, nil
	}
	return c.small, nil
}

func (c *clients) shrink(n int) {
	n = min(n, len(c.small))
	for _, client := range c.small[n:] {
		_ = client.Close()
	}
	c.small = slices.Delete(c.small, n, len(c.small))
}

func (n network) config() config.Config {
	if n.Cluster == "" {
		return config.Config{Servers: config.Single("redis://" + n.Address)}
	}
	cfg := config.Config{Servers: config.Cluster("redis://" + n.Address), ShardedSubscriptionMode: config.ShardedSubscriptionOff}
	if n.Cluster == sharded {
		cfg.ShardedSubscriptionMode = config.ShardedSubscriptionOn
	}
	cfg.NATMapper = func(address string) string { return cmp.Or(n.Proxies[address], address) }
	return cfg
}

func (j job) lock(c *redlatch.Client) redlatch.Locker {
	switch j.Kind {
	case "fair":
		return fairlock.New(c, j.Name)
	case "fenced":
		return fencedlock.New(c, j.Name)
	case "spin":
		return rlock.New(c, j.Name, rlock.Spin(nil))
	case "read":
		return rwlock.New(c, j.Name).Read()
	case "write":
		return rwlock.New(c, j.Name).Write()
	case "multi":
		return multilock.New(rlock.New(c, j.Name), rlock.New(c, j.Name+":2"))
	default:
		return rlock.New(c, j.Name)
	}
}

// enter waits for the lock or a permit, and returns what releases it.
type enter func(ctx context.Context) (leave func(context.Context) error, err error)

func (j job) entrance(ctx context.Context, c *redlatch.Client) (_ enter, err error) {
	lock := j.lock(c)
	switch {
	case strings.HasPrefix(j.Kind, "semaphore"):
		s := semaphore.New(c, j.Name)
		leave := func(ctx context.Context) error { return s.Release(ctx, 1) }
		_, err = s.TrySetPermits(ctx, j.Permits)
		return func(ctx context.Context) (func(context.Context) error, error) { return leave, s.Acquire(ctx, 1) }, err
	case strings.HasPrefix(j.Kind, "expirable"):
		s := semaphore.NewExpirable(c, j.Name)
		_, err = s.TrySetPermits(ctx, j.Permits)
		lock = s
	}
	return func(ctx context.Context) (func(context.Context) error, error) {
		hold, err := lock.Lock(ctx)
		return hold.Unlock, err
	}, err
}

func now() int64 { return time.Now().UnixMicro() }

func sleep(n int64) { time.Sleep(micros(n)) }

func (j job) run(ctx context.Context, all *clients) (sections []section, err error) {
	open, err := all.resize(ctx, j.Clients)
	if err != nil || j.Kind == "" {
		return nil, err
	}
	locks := make([]enter, len(open))
	for i, c := range open {
		locks[i], err = j.entrance(ctx, c)
		if err != nil {
			return nil, err
		}
	}
	var mu sync.Mutex
	note := func(s section, failure error) bool {
		mu.Lock()
		defer mu.Unlock()
		sections, err = append(sections, s), errors.Join(err, failure)
		return err == nil
	}
	var callers sync.WaitGroup
	for _, lock := range locks {
		once := func() bool { return note(j.section(ctx, lock)) }
		if j.Fresh {
			once = func() bool { return note(j.visit(ctx, all.network)) }
		}
		for range j.Callers {
			callers.Go(func() { j.call(once) })
		}
	}
	for _, a := range j.Arrivals {
		sleep(j.Start + a.After - now())
		callers.Go(func() { note(j.section(ctx, locks[a.Client])) })
	}
	callers.Wait()
	return sections, err
}

// call is one caller. Its pauses are half to one and a half of the job's, and it begins within one,
// so that callers do not fall into step.
func (j job) call(once func() (ok bool)) {
	sleep(j.Start - now() + rand.Int64N(j.Pause+1))
	for now() < j.End && once() {
		sleep(min(j.Pause/2+rand.Int64N(j.Pause+1), j.End-now()))
	}
}

func (j job) section(ctx context.Context, lock enter) (section, error) {
	s := section{Asked: now()}
	leave, err := lock(ctx)
	if err != nil {
		return s, err
	}
	s.Began = now()
	sleep(j.Work)
	s.Ended = now()
	return s, leave(ctx)
}

// visit is a section of a client that knows nothing of earlier ones.
func (j job) visit(ctx context.Context, n network) (section, error) {
	c, err := redlatch.Open(ctx, n.config(), redlatch.WithLogger(nil))
	if err != nil {
		return section{}, err
	}
	defer c.Close()
	lock, err := j.entrance(ctx, c)
	if err != nil {
		return section{}, err
	}
	return j.section(ctx, lock)
}
