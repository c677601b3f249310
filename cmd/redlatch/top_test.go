//go:build unix

package main

import (
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// emptyTable waits until top prints a table without rows.
func (c *tool) emptyTable() {
	c.t.Helper()
	for head := false; ; {
		line := c.line()
		if head && line == "" {
			return
		}
		head = strings.HasPrefix(line, "NAME")
	}
}

func TestWatchShowsEachChange(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t, fixture.Watchdog(fixture.PatientWatchdog))
	lock := fairlock.New(c, "job")
	first := fixture.Take(t, lock)
	w := launch(t, "watch", "--every", "20ms", "--redis", server.URL(), "job")
	require.Contains(t, w.lineWith("held "), first.Owner().String())
	w.lineWith("renewed ")
	next := fixture.Start(t, lock)
	w.lineWith("queued ")
	fixture.Release(t, first)
	w.lineWith("acquired ")
	fixture.Release(t, next.Succeeds())
	w.lineWith("released ")
	w.signal(syscall.SIGINT)
	require.Equal(t, 130, w.ends())
}

// Somebody who watches wants to see what comes after an outage.
func TestWatchAndTopGoOnAfterAnOutage(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(c, "job"))
	w := launch(t, "watch", "--redis", server.URL(), "job")
	top := launch(t, "top", "--every", "100ms", "--redis", server.URL())
	w.lineWith("held ")
	top.lineWith("job ")
	listening := func() bool {
		return strings.Count(server.Do(t, "CLIENT", "LIST", "TYPE", "pubsub").Text(), " psub=1 ") == 2
	}
	fixture.Until(t, listening)
	server.Stop(t)
	w.lineWith("failed ")
	top.notesThat("no answer within 3s", "i/o timeout") // on a busy machine a ping can time out first
	server.Cont(t)
	w.lineWith("answered ")

	fixture.Until(t, listening)
	server.KillPubSub(t)
	w.lineWith("unsubscribed ")
	w.lineWith(" subscribed")
	fixture.Until(t, listening)
	fixture.Release(t, hold)
	w.lineWith("message   redisson_lock__channel:{job} 0")
	top.emptyTable()
	for _, c := range []*tool{w, top} {
		c.signal(syscall.SIGINT)
		require.Equal(t, 130, c.ends())
	}
}

// eachProtocol runs a test with a relay that speaks RESP3, and with one that refuses it. The hook
// that the test gives to onRequest gets the other commands.
func eachProtocol(t *testing.T, test func(t *testing.T, hold *redlatch.Hold, relay *redistest.Relay, onRequest func(hook))) {
	t.Helper()
	for _, protocol := range []string{"RESP2", "RESP3"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			server, c := fixture.StartServer(t)
			relay := redistest.NewRelay(t, server)
			test(t, fixture.Take(t, rlock.New(c, "job")), relay, func(other hook) {
				relay.OnRequest(func(cmd []string) redistest.Action {
					if cmd[0] == "HELLO" && protocol == "RESP2" {
						return redistest.AnswerError("ERR unknown command 'HELLO'")
					}
					return other(cmd)
				})
			})
		})
	}
}

type hook = func(cmd []string) redistest.Action

// A release without a message means a spin lock or a deleted key, says docs/troubleshooting.md. So
// no message may be missing after the first line, also if the subscription is slow.
func TestWatchListensBeforeItLooks(t *testing.T) {
	t.Parallel()
	eachProtocol(t, func(t *testing.T, hold *redlatch.Hold, relay *redistest.Relay, onRequest func(hook)) {
		var w *tool
		fixture.Until(t, func() bool { // watch waits for a second at most, which a stall can use up
			var subscribed, late atomic.Bool
			began := sync.OnceValue(time.Now)
			onRequest(func(cmd []string) redistest.Action {
				waited := time.Since(began())
				subscribed.CompareAndSwap(false, cmd[0] == "PSUBSCRIBE")
				if !subscribed.Load() && slices.Contains(cmd, "job") {
					late.Store(true)
					assert.GreaterOrEqual(t, waited, time.Second, "%q before the subscription", cmd)
				}
				return redistest.Pass()
			})
			w = launch(t, "watch", "--every", "1h", "--redis", relay.URL(), "job")
			require.Contains(t, w.line(), "held ")
			if late.Load() {
				w.signal(os.Kill)
				w.ends()
			}
			return !late.Load()
		}, "the subscription is always late")
		fixture.Release(t, hold)
		require.Contains(t, w.line(), "message   redisson_lock__channel:{job} 0")
		require.Contains(t, w.line(), "released ")
	})
}

// Messages use their own connection, so a poll can see a release before its message arrives.
func TestWatchShowsALateMessageBeforeItsRelease(t *testing.T) {
	t.Parallel()
	eachProtocol(t, func(t *testing.T, hold *redlatch.Hold, relay *redistest.Relay, onRequest func(hook)) {
		var released atomic.Bool
		late := make(chan struct{})
		deliver := sync.OnceFunc(func() { close(late) })
		defer deliver()
		relay.OnMessage(func(redistest.Message) bool {
			<-late
			return true
		})
		beginsLook := redistest.Sends("INFO", "replication")
		onRequest(func(cmd []string) redistest.Action {
			if released.Load() && (beginsLook(cmd) || cmd[0] == "PSUBSCRIBE") { // a look has seen it
				deliver()
			}
			return redistest.Pass()
		})
		w := launch(t, "watch", "--every", "50ms", "--redis", relay.URL(), "job")
		require.Contains(t, w.line(), "held ")
		// While the poll is held back, no PSUBSCRIBE is in flight that would wait behind the
		// message.
		goOn := make(chan struct{})
		relay.Next(beginsLook, redistest.HoldRequest(goOn)).AwaitRequest(t)
		fixture.Release(t, hold)
		released.Store(true)
		close(goOn)
		require.Contains(t, w.line(), "message   redisson_lock__channel:{job} 0")
		require.Contains(t, w.line(), "released ")
	})
}

// Polling goes on without a subscription. A subscription that fails or is redirected is retried.
func TestWatchSubscribesAgain(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]redistest.Action{
		"no answer": redistest.SwallowRequest(),
		"cut":       redistest.CutRequest(),
		"busy":      redistest.AnswerError("BUSY Redis is busy running a script"),
		"moved":     redistest.AnswerError("MOVED 2906 127.0.0.1:1"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, c := fixture.StartServer(t)
			relay := redistest.NewRelay(t, server)
			relay.OnRequest(func(cmd []string) redistest.Action {
				if cmd[0] == "PSUBSCRIBE" {
					return failure
				}
				return redistest.Pass()
			})
			w := launch(t, "watch", "--every", "20ms", "--redis", relay.URL(), "job")
			require.Contains(t, w.line(), "unsubscribed ")
			hold := fixture.Take(t, rlock.New(c, "job"))
			require.Contains(t, w.line(), "acquired ")
			relay.OnRequest(nil)
			w.lineWith(" subscribed")
			fixture.Release(t, hold)
			w.lineWith("message ")
			require.Contains(t, w.line(), "released ")
		})
	}
}

func TestTopWithoutATerminalPrintsTables(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(c, "job"))
	w := launch(t, "top", "--every", "100ms", "--redis", server.URL())
	require.Regexp(t, `^NAME +KIND +HOLDER`, w.line())
	require.Regexp(t, `^job +plain +\S+ +>`, w.line())
	fixture.Release(t, hold)
	w.emptyTable()
	w.signal(syscall.SIGTERM)
	require.Equal(t, 143, w.ends())

	fixture.Take(t, rlock.New(c, "job"))
	w = launch(t, "top", "--json", "--for", "2s", "--redis", server.URL())
	require.Contains(t, w.line(), `{"name":"job","kind":"plain",`)
	require.Equal(t, 0, w.ends())
}

// No output and the exit code 0 would say that nobody holds a lock.
func TestTopAndWatchFinishTheirFirstLook(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	fixture.Take(t, rlock.New(c, "job"))
	code, stdout, stderr := here(t, "top", "--json", "--for", "1ns", "--redis", server.URL())
	require.Equal(t, 0, code, stderr)
	require.Contains(t, stdout, `{"name":"job",`)
	code, stdout, stderr = here(t, "watch", "--for", "1ns", "--redis", server.URL(), "job")
	require.Equal(t, 0, code, stderr)
	require.Contains(t, stdout, "held ")
}

// Whoever looks for the lock with the most waiters must know that it may be missing.
func TestTopSaysThatItShowsSomeLocksOnly(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "EVAL", "for i = 1, 1001 do redis.call('hset', 'order:' .. i, '8743c9c0-0795-4907-87fd-6c719a6b4586:47', 1) end", "0")
	_, _, stderr := here(t, "top", "--every", "1m", "--for", "3s", "--redis", server.URL())
	require.Contains(t, stderr, "more than 1000 locks")
}
