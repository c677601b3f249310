package pubsub_test

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/pubsub"
)

// pauses counts the pauses that a Hub has begun.
type pauses struct{ atomic.Int64 }

// schedule is pubsub.Options.Retry.
func (p *pauses) schedule() backoff.BackOff { return p }

func (p *pauses) Reset() {}

func (p *pauses) NextBackOff() time.Duration {
	p.Add(1)
	return 10 * time.Millisecond
}

func TestARefusedChannelFailsAloneAndTheNextJoinTriesAgain(t *testing.T) {
	for remedy, s := range map[string]setup{
		"&secret:1 +publish +subscribe +unsubscribe +ping":    {},
		"&secret:1 +spublish +ssubscribe +sunsubscribe +ping": {sharded: true},
		"&secret:1": {resp2: true},
	} {
		t.Run(remedy, func(t *testing.T) {
			s.rules = "resetchannels &open:* +@all"
			f := start(t, s)
			h := f.hub(t, pubsub.Options{Linger: time.Minute})
			first, refused, last := h.Join("open:1"), h.Join("secret:1"), h.Join("open:2")
			second := h.Join("secret:1")
			awaitConfirmed(t, first, last)
			err := awaitRefused(t, refused)
			require.Equal(t, err, awaitRefused(t, second))
			require.ErrorContains(t, err, "NOPERM")
			require.ErrorContains(t, err, "add this to the user's ACL rule: "+remedy)
			var typed *pubsub.RefusedError
			require.ErrorAs(t, err, &typed)
			require.Equal(t, "secret:1", typed.Channel)
			var reply *rueidis.RedisError
			require.ErrorAs(t, err, &reply)
			require.Equal(t, pubsub.Stats{Channels: 2, Members: 2, Confirmed: 2, Connected: true}, h.Stats())

			require.ErrorContains(t, awaitRefused(t, h.Join("secret:1")), "NOPERM")
			f.Do(t, "ACL", "SETUSER", "app", "&secret:*")
			again := joined(t, h, "secret:1")
			require.Error(t, refused.Err(), "an error stays")
			require.False(t, refused.Confirmed())
			refused.Leave()
			second.Leave()
			require.True(t, again.Confirmed())
			require.Equal(t, pubsub.Stats{Channels: 3, Members: 3, Confirmed: 3, Connected: true}, h.Stats())
		})
	}
}

func TestALostPermissionIsALostConnectionAndThenARefusal(t *testing.T) {
	f := start(t, setup{rules: "resetchannels &open:* &closing:* +@all"})
	h := f.hub(t, pubsub.Options{})
	open, closing := joined(t, h, "open:1"), joined(t, h, "closing:1")
	f.Do(t, "ACL", "SETUSER", "app", "resetchannels", "&open:*")
	awaitWake(t, open)
	require.ErrorContains(t, awaitRefused(t, closing), "NOPERM")
	awaitConfirmed(t, open)
}

func TestARefusalSaysWhatToDo(t *testing.T) {
	t.Run("a server without sharded channels", func(t *testing.T) {
		f := start(t, setup{sharded: true, config: []redistest.Option{redistest.WithConfig("rename-command", `SSUBSCRIBE ""`)}})
		err := awaitRefused(t, f.hub(t, pubsub.Options{}).Join("news"))
		require.ErrorContains(t, err, "the server refused SSUBSCRIBE news: unknown command")
		require.ErrorContains(t, err, "Redis 7.0 or newer")
	})
	t.Run("the wrong node", func(t *testing.T) {
		f, slot := startCluster(t)
		other := redistest.Start(t, redistest.WithConfig("cluster-enabled", "yes"))
		host, port, err := net.SplitHostPort(other.Addr())
		require.NoError(t, err)
		f.Do(t, "CLUSTER", "DELSLOTS", slot)
		other.Do(t, "CLUSTER", "ADDSLOTS", slot)
		f.Do(t, "CLUSTER", "MEET", host, port)
		eventually(t, func() bool {
			_, err := f.TryDo("GET", "{a}")
			return err != nil && strings.Contains(err.Error(), "MOVED")
		}, "the nodes have not met")
		var log bytes.Buffer
		h := f.hub(t, pubsub.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		err = awaitRefused(t, h.Join("{a}"))
		h.Close()
		require.ErrorContains(t, err, "MOVED "+slot+" "+other.Addr())
		require.ErrorContains(t, err, "master of its slot")
		require.NotContains(t, log.String(), "refused", "there can be thousands, and their waiters join again where the slot is now")
	})
}

func TestAUserWithoutPermissionToUnsubscribeCanJoinAgain(t *testing.T) {
	f := start(t, setup{rules: "&* +@all -unsubscribe"})
	h := f.hub(t, pubsub.Options{})
	for range 3 {
		s := joined(t, h, "news")
		f.publish("news", "0")
		awaitWake(t, s)
		s.Leave()
		eventually(t, func() bool { return h.Stats() == pubsub.Stats{Connected: true} }, "not forgotten")
		require.Equal(t, []string{"news"}, f.channels())
	}
}

// beBusy makes the server return BUSY until the returned function is called.
func beBusy(t *testing.T, f fixture) (end func()) {
	script := make(chan error, 1)
	go func() {
		_, err := f.TryDo("EVAL", "while true do end", "0")
		script <- err
	}()
	return func() {
		f.Do(t, "SCRIPT", "KILL")
		require.Error(t, <-script)
	}
}

// rueidis panics when such a server refuses its UNSUBSCRIBE or the PING after it.
func TestNothingIsUnsubscribedWhileTheServerHasProblems(t *testing.T) {
	for name, c := range map[string]struct {
		setup
		begin func(*testing.T, fixture) func()
	}{
		"BUSY":              {setup{rules: "~* &* +@all"}, beBusy},
		"BUSY, RESP2":       {setup{rules: "~* &* +@all", resp2: true}, beBusy},
		"BUSY without PING": {setup{rules: "~* &* +@all -ping"}, beBusy},
		"MISCONF":           {setup{}, func(t *testing.T, f fixture) func() { return f.FailToSave(t) }},
	} {
		t.Run(name, func(t *testing.T) {
			c.config = []redistest.Option{redistest.WithConfig("lua-time-limit", "20")}
			f := start(t, c.setup)
			var pauses pauses
			h := f.hub(t, pubsub.Options{Retry: pauses.schedule})
			leaving, staying := joined(t, h, "leaving"), joined(t, h, "staying")
			end := c.begin(t, f)
			eventually(t, func() bool {
				_, err := f.TryDo("PING")
				return err != nil
			}, "the server has no problem")

			leaving.Leave()
			late := h.Join("late")
			eventually(t, func() bool { return pauses.Load() >= 3 }, "not tried again")
			require.Equal(t, 3, h.Stats().Channels)
			again := h.Join("leaving")
			require.True(t, again.Confirmed(), "the subscription is still there")
			require.NoError(t, late.Err())
			again.Leave()

			end()
			awaitConfirmed(t, late)
			eventually(t, func() bool { return len(f.channels()) == 2 }, "not unsubscribed")
			require.True(t, staying.Confirmed())
			require.Zero(t, h.Stats().Reconnects)
		})
	}
}
