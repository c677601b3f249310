package open_test

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

const (
	hostName     = "redis.redlatch.test"
	silentLookup = "no answer to the DNS lookup of " + hostName
)

// serveNames gives the process a name server for which each name is 127.0.0.1, and which answers
// nothing while silent is set. The test must not be parallel. It needs the real clock, because
// package net shares channels among all resolvers.
func serveNames(t *testing.T) (silent *atomic.Bool) {
	t.Helper()
	silent = new(atomic.Bool)
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	over := t.Context()
	redistest.UseNameServer(t, func() (net.Conn, error) {
		c, err := net.DialUDP("udp", nil, socket.LocalAddr().(*net.UDPAddr))
		if err == nil {
			context.AfterFunc(over, func() { _ = c.Close() }) // a cancelled lookup goes on reading
		}
		return c, err
	})
	t.Cleanup(func() { _ = socket.Close() })
	go func() {
		for packet := make([]byte, 512); ; {
			n, client, err := socket.ReadFrom(packet)
			if err != nil {
				return
			}
			if !silent.Load() {
				_, _ = socket.WriteTo(replyToQuery(packet[:n]), client)
			}
		}
	}()
	return silent
}

// replyToQuery has a record only for a question of type A.
func replyToQuery(query []byte) []byte {
	const headerSize, typeAndClassSize = 12, 4
	rest := query[headerSize:]
	question := rest[:bytes.IndexByte(rest, 0)+1+typeAndClassSize]
	id, flags := query[:2], []byte{0x81, 0x80}
	counts := func(answers byte) []byte { return []byte{0, 1, 0, answers, 0, 0, 0, 0} }
	if !bytes.HasSuffix(question, []byte{0, 1, 0, 1}) {
		return slices.Concat(id, flags, counts(0), question)
	}
	ttl, address := []byte{0, 0, 0, 0}, []byte{0, net.IPv4len, 127, 0, 0, 1}
	return slices.Concat(id, flags, counts(1), question, question, ttl, address)
}

func byName(relay *redistest.Relay) string {
	return strings.Replace(relay.URL(), "127.0.0.1", hostName, 1)
}

// repeatUntilSaid returns the error of a call that is meant to time out at a certain step. If the
// process pauses, the time runs out at an earlier step, and the error rightly lacks the words. So
// the call gets three tries.
func repeatUntilSaid(words string, call func() error) (err error) {
	for range 3 {
		if err = call(); err == nil || strings.Contains(err.Error(), words) {
			break
		}
	}
	return err
}

func TestSilentNameServerIsNamedByCallsAndLostHolds(t *testing.T) {
	relay := redistest.NewRelay(t, redistest.Start(t))
	silent := serveNames(t)
	var clients []*redlatch.Client
	var holds []*redlatch.Hold
	for name, cfg := range map[string]config.Config{
		"Single":     {Servers: config.Single(byName(relay))},
		"Primary":    {Servers: config.Primary(byName(relay))},
		"Replicated": {Servers: config.Replicated(byName(relay))},
		"Dialer":     {Servers: config.Single(byName(relay)), Dialer: new(net.Dialer).DialContext},
		"TimesOut":   {Servers: config.Single(byName(relay)), ConnectTimeout: fixture.CommandTimeout()},
	} {
		cfg.Timeout = fixture.CommandTimeout()
		cfg.LockWatchdogTimeout = fixture.PatientWatchdog / 2 // a renewal must fail before the lease ends
		client := fixture.Client(t, cfg, nil)
		clients = append(clients, client)
		holds = append(holds, fixture.Take(t, rlock.New(client, name)))
	}
	silent.Store(true)
	relay.Cut()
	for _, hold := range holds {
		fixture.RequireLost(t, hold, redlatch.ErrUnavailable)
		require.ErrorContains(t, hold.Err(), silentLookup)
	}
	kinds := fixture.EveryKind()
	kinds["red"] = func(c *redlatch.Client, _ string) redlatch.Locker {
		return multilock.NewRed(rlock.New(c, "a"), rlock.New(c, "b"), rlock.New(c, "c"))
	}
	var calls []*fixture.Call
	for _, client := range clients {
		for kind, makeLock := range kinds {
			lock := func() error {
				hold, err := makeLock(client, kind).Lock(t.Context(), redlatch.WithWait(fixture.CommandTimeout()/2))
				if hold != nil {
					return nil // Fails reports it
				}
				return err
			}
			calls = append(calls, fixture.Go(t, func() error { return repeatUntilSaid(silentLookup, lock) }))
		}
	}
	for _, call := range calls {
		err := call.Fails()
		require.ErrorContains(t, err, silentLookup)
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, context.Canceled)
	}
}

func TestSilentNameServerIsNamedByOpen(t *testing.T) {
	address := byName(redistest.NewRelay(t, redistest.Start(t)))
	serveNames(t).Store(true)
	for _, servers := range []config.Servers{config.Single(address), config.Cluster(address), config.Sentinel("main", address)} {
		cfg := config.Config{Servers: servers, ConnectTimeout: fixture.Span(100 * time.Millisecond)}
		err := repeatUntilSaid(silentLookup, func() error { return fixture.OpenRefused(t, cfg) })
		require.ErrorContains(t, err, "check the name server: "+silentLookup, servers)
		cfg.LazyOpen = true
		err = repeatUntilSaid(silentLookup, func() error { return fixture.Client(t, cfg, nil).Ping(t.Context()) })
		require.ErrorContains(t, err, silentLookup, servers)
	}
}

func TestNameServerThatAnswersIsNotBlamedForAFrozenServer(t *testing.T) {
	server := redistest.Start(t)
	address := byName(redistest.NewRelay(t, server))
	serveNames(t)
	server.Stop(t)
	defer server.Cont(t)
	cfg := config.Config{Servers: config.Single(address), Timeout: fixture.CommandTimeout()}
	err := repeatUntilSaid("no answer in time", func() error { return fixture.OpenRefused(t, cfg) })
	require.ErrorContains(t, err, "no answer in time")
	require.NotContains(t, err.Error(), "DNS")
}
