package fencedlock_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/internal/memredis"
)

// server is the Redis of the examples.
func server() (*memredis.Listener, string) {
	m, err := memredis.Listen(memredis.System{})
	if err != nil {
		panic(err)
	}
	return m, "redis://" + m.Addr()
}

// Redis loses its data while a holder is paused, so the lock passes on. The resource refuses the
// late write of that holder.
func Example() {
	redis, url := server()
	defer redis.Close()
	ctx := context.Background()
	client, err := redlatch.Open(ctx, config.Config{Servers: config.Single(url), ClockTokens: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer client.Close()
	lock := fencedlock.New(client, "lock:order:1001")
	var orders gate.Memory // the resource; see gate/sqlgate for rows, gate/redisgate for keys

	paused, err := lock.Lock(ctx, redlatch.WithLease(10*time.Second))
	if err != nil {
		fmt.Println(err)
		return
	}
	time.Sleep(20 * time.Millisecond)
	_, _ = redis.Do("FLUSHALL") // the lock is gone, and so is its counter

	next, err := lock.Lock(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("the next token is greater:", next.Token() > paused.Token())
	fmt.Println("the next one writes:", orders.Admit("order:1001", next.Token()))
	fmt.Println("the late one is refused:", errors.Is(orders.Admit("order:1001", paused.Token()), gate.ErrStale))
	fmt.Println("its lock is lost:", errors.Is(paused.Unlock(ctx), redlatch.ErrLost))
	fmt.Println("the next one's is not:", next.Unlock(ctx))
	// Output:
	// the next token is greater: true
	// the next one writes: <nil>
	// the late one is refused: true
	// its lock is lost: true
	// the next one's is not: <nil>
}

// Looking at the newest token takes nothing. It is for people and metrics; a write needs the token
// of its own hold.
func ExampleLock_Token() {
	redis, url := server()
	defer redis.Close()
	ctx := context.Background()
	client, err := redlatch.Open(ctx, config.Config{Servers: config.Single(url), ClockTokens: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer client.Close()
	lock := fencedlock.New(client, "lock:order:1001")

	fmt.Println(lock.Token(ctx))
	hold, err := lock.Lock(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(hold.Unlock(ctx))
	newest, err := lock.Token(ctx)
	fmt.Println(newest == hold.Token(), err)
	// Output:
	// 0 <nil>
	// <nil>
	// true <nil>
}
