// Package embedded provides locks that do not exclude other processes: they live in this process's
// memory and do not need Redis. It is meant for products that can run on a single node, and for
// development.
//
//	client, err := embedded.Open(ctx)
//	…
//	err = redlatch.Run(ctx, rlock.New(client, "lock:order:1001"), pack)
//
// The client is an ordinary client whose scripts run in a Lua interpreter, so all kinds of lock,
// semaphores, latches and tickets work as they do with a server. No port or file is opened, so the
// redlatch CLI cannot see these locks; use the lock's Inspect method instead. Only a program that
// imports this package or redlatchtest links the interpreter.
//
// Never use it as a fallback while Redis is down: each process would acquire every lock.
//
// # Lifetime
//
// All embedded clients in a process share their locks. As with a server, locks held by a closed
// client remain until their leases expire. Everything is lost when the process exits, including
// tickets and fencing token counters. Tokens are based on the clock, so the next process's tokens
// are still greater.
//
// # Memory
//
// A lock that was released or has expired leaves nothing behind. Whatever would persist in Redis
// persists here too: one counter for each fenced lock or semaphore name, until it is deleted. The
// counters of fenced locks expire with config.Config.TokenIdleAfter. The record of a long hold is
// removed within 5 s of its release, or at Close. If Close leaves the lock to expire, the record
// expires up to 10 minutes later.
//
// For tests that inject faults or use testing/synctest, use package redlatchtest.
package embedded

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/internal/ref"
)

// address names the server in logs and errors. Nothing is at that path.
const address = "unix:///embedded"

var errServerConfigured = errors.New("an embedded client does not connect to a server or exclude other processes; " +
	"leave Servers and Dialer unset, or use redlatch.Open")

// Open returns a client with the default settings. Its locks apply only within this process. ctx
// applies only to Open itself. Always call Close last, even after Drain or Shutdown.
func Open(ctx context.Context, opts ...redlatch.Option) (*redlatch.Client, error) {
	return OpenWith(ctx, config.Config{}, opts...)
}

// OpenWith is like Open, but takes a configuration. Setting Servers, Dialer or TLS is an error;
// login settings and LazyOpen have no effect. Each Database has its own locks.
func OpenWith(ctx context.Context, cfg config.Config, opts ...redlatch.Option) (*redlatch.Client, error) {
	if cfg.Servers.Mode() != config.ModeNone || cfg.Dialer != nil {
		return nil, &redlatch.Error{Op: "open", Name: "embedded", Err: errServerConfigured}
	}
	cfg.Servers, cfg.Dialer, cfg.LazyOpen = config.Single(address), serverOf(cfg.Database).Dial, false
	cfg.Username, cfg.Password, cfg.Credentials = "", "", nil
	client, err := redlatch.Open(ctx, cfg, opts...)
	if err != nil {
		return nil, err
	}
	ref.SessionOf(client).WallClockNow = monotonicClock{}.Now
	return client, nil
}

// servers has one in-memory server for each database. A server without connections has no
// goroutine.
var servers sync.Map // of *memredis.Server

func serverOf(database int) *memredis.Server {
	server, _ := servers.LoadOrStore(database, memredis.New(monotonicClock{}))
	return server.(*memredis.Server)
}

// monotonicClock gives a time of day that follows the monotonic clock. A forward step of the
// system's clock would end leases that their holders still trust.
type monotonicClock struct{ memredis.System }

var processStart = time.Now()

func (monotonicClock) Now() time.Time { return processStart.Add(time.Since(processStart)) }
