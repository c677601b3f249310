// Package edges_test has four kinds of cases that the test of a feature tends to leave out: an even
// number of members, values that are derived from one base, two things with one name, and an event
// that arrives while a request is in flight.
package edges_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { fixture.Main(m) }

const (
	name = fixture.LockName
	// flushNoticed is the promised time from a flush to the end of each hold.
	flushNoticed = 3 * time.Second
)

var longLease = redlatch.WithLease(time.Hour)

func virtually(t *testing.T, title string, test func(t *testing.T)) {
	t.Helper()
	t.Run(title, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, test)
	})
}

// exclusiveKinds returns all that has one holder at a time.
func exclusiveKinds() map[string]fixture.MakeLock {
	kinds := fixture.EveryKind()
	delete(kinds, "read")
	kinds["red"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.NewRed(rlock.New(c, name), rlock.New(c, name+":2"))
	}
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	return kinds
}

func eachKind(t *testing.T, title string, test func(t *testing.T, newLock fixture.MakeLock)) {
	t.Helper()
	for kind, newLock := range exclusiveKinds() {
		virtually(t, title+kind, func(t *testing.T) { test(t, newLock) })
	}
}

// open returns a client whose waiters depend on messages.
func open(t *testing.T, url string, changes ...func(*config.Config)) *redlatch.Client {
	t.Helper()
	return fixture.Client(t, config.Config{Servers: config.Single(url), FallbackPoll: time.Hour}, changes)
}

// entry is one value of a cache.
type entry struct{ value atomic.Pointer[string] }

func (e *entry) get(context.Context) (value string, found bool, err error) {
	if v := e.value.Load(); v != nil {
		return *v, true, nil
	}
	return "", false, nil
}

// read returns the cached value, or else builds the given one, which takes a second.
func (e *entry) read(ctx context.Context, g *flight.Group[string], built string) (string, error) {
	return g.Do(ctx, "key", e.get, func(context.Context) (string, error) {
		time.Sleep(time.Second)
		e.value.Store(&built)
		return built, nil
	})
}
