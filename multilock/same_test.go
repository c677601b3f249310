package multilock_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

func exportsOf(c *redlatch.Client) *semaphore.Expirable {
	return semaphore.NewExpirable(c, "exports", semaphore.Total(2))
}

func TestSameLockThatWouldWaitForItselfIsRefused(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		a, b := server.Client(), server.Client()
		prefixed := server.Open(config.Config{NameMapper: config.PrefixMapper("shop:")})
		s := exportsOf(a)
		for name, members := range map[string][]redlatch.Locker{
			"a semaphore twice":           {exportsOf(a), exportsOf(a)},
			"a semaphore and its Permits": {s, s.Permits(1)},
			"two different Permits":       {s.Permits(1), redlatch.With(s.Permits(2))},
			"a semaphore by two clients":  {s, exportsOf(b)},
			"a semaphore and a lock":      {s, rlock.New(a, "exports")},
			"a lock by two clients":       {rlock.New(a, "x"), rlock.New(b, "x")},
			"two kinds by two clients":    {rlock.New(a, "x"), fairlock.New(b, "x")},
			"two readers":                 {rwlock.New(a, "x").Read(), rwlock.New(b, "x").Read()},
			"two names of one key":        {rlock.New(a, "shop:x"), rlock.New(prefixed, "x")},
			"nested":                      {rlock.New(a, "x"), redlatch.With(all(b, "x", "y"))},
		} {
			for _, lock := range []*multilock.Lock{multilock.New(members...), multilock.NewRed(members...)} {
				began := time.Now()
				_, err := lock.Lock(t.Context(), redlatch.WithWait(time.Minute))
				require.ErrorContains(t, err, "is the same lock as member 1", name)
				require.Zero(t, time.Since(began), name)
			}
		}
	})
}

func TestEqualNamesCanBeDifferentLocks(t *testing.T) {
	t.Parallel()
	both := func(a, b *redlatch.Client) []redlatch.Locker { return append(plain(a, "x"), plain(b, "x")...) }
	fixture.Virtual(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		c := server.Client()
		tunnel := func() *redlatch.Client {
			to := redistest.Start(t).Addr()
			dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
				return conn.DialNet(ctx, new(net.Dialer), network, to)
			}
			return fixture.Client(t, config.Config{Servers: config.Single(server.URL()), Dialer: dial}, nil)
		}
		for name, members := range map[string][]redlatch.Locker{
			"two servers":              {exportsOf(c), exportsOf(redlatchtest.New(t).Client())},
			"two name mappers":         both(c, server.Open(config.Config{NameMapper: config.PrefixMapper("shop:")})),
			"two tunnels, one address": both(tunnel(), tunnel()),
			"one client":               append(both(c, c), fairlock.New(c, "x"), rwlock.New(c, "rw").Write(), rwlock.New(c, "rw").Read()),
		} {
			hold, err := multilock.New(members...).TryLock(t.Context())
			require.NoError(t, err, name)
			fixture.Release(t, hold)
		}
	})

	server, first := fixture.StartServer(t) // a server in memory has only one database
	second := fixture.Open(t, server.URL(), func(cfg *config.Config) { cfg.Database = 1 })
	fixture.Release(t, fixture.Take(t, multilock.New(both(first, second)...)))
}
