package fencedlock_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

const (
	name     = "order:1001"
	tokenKey = "redisson_lock_token:{order:1001}"
	channel  = "redisson_lock__channel:{order:1001}"
)

// requireCounter checks what the counter holds, and that it never expires.
func requireCounter(t *testing.T, s *redistest.Server, want int64) {
	t.Helper()
	entry, there := s.Snapshot(t).Get(tokenKey)
	require.True(t, there, "there is no counter")
	require.Equal(t, "string", entry.Type)
	require.Equal(t, redistest.NoTTL, entry.TTL)
	require.Equal(t, []redistest.Item{{Value: strconv.FormatInt(want, 10)}}, entry.Items)
}

// ahead is a token of the year 2096. From such a counter, tokens go up by one, whatever the time.
const ahead = 4_000_000_000_000_000

func setAhead(t *testing.T, s *redistest.Server) {
	t.Helper()
	s.Do(t, "SET", tokenKey, strconv.Itoa(ahead))
}

// pair is a lock of two clients of one server.
func pair(t *testing.T) (s *redistest.Server, here, there *fencedlock.Lock) {
	t.Helper()
	s = redistest.Start(t)
	return s, fencedlock.New(fixture.Open(t, s.URL()), name), fencedlock.New(fixture.Open(t, s.URL()), name)
}

// Each call that acquires draws the next token, on each client. The counter is the last token.
func TestEveryAcquisitionDrawsTheNextToken(t *testing.T) {
	t.Parallel()
	server, here, there := pair(t)
	setAhead(t, server)
	locks := []*fencedlock.Lock{here, there}
	type options = []redlatch.AcquireOption
	for i, opts := range []options{
		nil, {redlatch.WithLease(time.Minute)}, {redlatch.WithWait(time.Minute), redlatch.WithMaxHold(time.Minute)},
	} {
		for j, call := range []func(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error){
			locks[i%2].Lock, locks[(i+1)%2].TryLock,
		} {
			want := ahead + int64(2*i+j+1)
			hold, err := call(t.Context(), opts...)
			require.NoError(t, err)
			require.Equal(t, want, hold.Token())
			require.NoError(t, hold.Extend(t.Context(), time.Minute))
			fixture.Release(t, hold)
			require.Equal(t, want, hold.Token(), "a token outlives its hold: it is needed then")
			requireCounter(t, server, want)
		}
	}
	require.NoError(t, redlatch.Do(t.Context(), here, func(ctx context.Context) error {
		newest, err := there.Token(ctx)
		require.EqualValues(t, ahead+7, newest)
		return err
	}))
	requireCounter(t, server, ahead+7)
}

// What is in Redis after each step, and what is published. A re-entry advances the counter too, as
// Redisson's does.
func TestEachStepLeavesTheStateThatRedissonLeaves(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	l := fencedlock.New(client, name)
	setAhead(t, server)
	heard := server.Record(t, "*")
	held := func(count string, token int) {
		t.Helper()
		require.Equal(t, `hash "order:1001" expires
    "`+client.ID()+`:47" = "`+count+`"
string "redisson_lock_token:{order:1001}" stays
    "`+strconv.Itoa(ahead+token)+`"
`, server.Snapshot(t).Content())
	}
	outer := fixture.TakeAs(t, redlatch.WithThreadID(t.Context(), 47), l)
	held("1", 1)
	inner := fixture.TakeAs(t, outer.Context(), l)
	held("2", 2)
	require.EqualValues(t, ahead+1, inner.Token())
	fixture.Release(t, inner)
	held("1", 2)
	require.EqualValues(t, ahead+1, outer.Token())
	require.Empty(t, heard.Messages(t))
	fixture.Release(t, outer)
	require.Equal(t, []string{tokenKey}, server.Snapshot(t).Keys())
	requireCounter(t, server, ahead+2)
	require.Equal(t, []redistest.Message{{Channel: channel, Payload: "0"}}, heard.Messages(t))
}

// However a hold ends, the counter stays, without a TTL, and the next token is greater.
func TestTokenSurvivesEveryEndOfAHold(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, l, next := pair(t)
		for end, do := range map[string]func(h *redlatch.Hold){
			"release":        func(h *redlatch.Hold) { fixture.Release(t, h) },
			"forced release": func(*redlatch.Hold) { _, err := next.ForceUnlock(t.Context()); require.NoError(t, err) },
			"expiry": func(h *redlatch.Hold) {
				require.NoError(t, h.Extend(t.Context(), fixture.Brief()))
				<-h.Lost()
			},
			"deletion by hand": func(*redlatch.Hold) { server.Do(t, "DEL", name) },
		} {
			hold := fixture.Take(t, l, redlatch.WithLease(time.Minute))
			do(hold)
			after := fixture.Take(t, next)
			require.Greater(t, after.Token(), hold.Token(), "after a %s", end)
			requireCounter(t, server, after.Token())
			fixture.Release(t, after)
		}
	})
}

// Failed attempts and queries draw no token.
func TestOnlyAcquisitionsDrawTokens(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, l, reader := pair(t)
		reads := func(want int64) {
			t.Helper()
			before := server.Snapshot(t)
			got, err := reader.Token(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.Equal(t, before.Content(), server.Snapshot(t).Content(), "reading changes nothing")
		}
		reads(0)
		setAhead(t, server)
		hold := fixture.Take(t, l)
		reads(ahead + 1)
		fixture.IsHeld(t, reader)
		_, err := reader.Lock(t.Context(), redlatch.WithWait(fixture.Brief()))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		reads(ahead + 1)
		inner := fixture.TakeAs(t, hold.Context(), l)
		reads(ahead + 2)
		fixture.Release(t, inner, hold)
		reads(ahead + 2)
		requireCounter(t, server, ahead+2)
	})
}

// The counter is named as Redisson names it, after the name mapper and by the rule of braces.
func TestCounterFollowsTheNameInRedis(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t, func(c *config.Config) {
		c.NameMapper = func(n string) string { return "app:" + n }
	})
	for given, key := range map[string]string{
		"order:7": "redisson_lock_token:{app:order:7}", "{order}:7": "redisson_lock_token:app:{order}:7",
	} {
		fixture.Release(t, fixture.Take(t, fencedlock.New(client, given)))
		require.Equal(t, []string{key}, server.Snapshot(t).Keys())
		server.FlushAll(t)
	}
}

// Without a token there must be no lock: the holder could not be fenced.
func TestBrokenCounterKeepsTheLockFromBeingTaken(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	l := fencedlock.New(client, name)
	for _, plant := range [][]string{{"SET", tokenKey, "many"}, {"SET", tokenKey, "9223372036854775807"}, {"RPUSH", tokenKey, "1"}} {
		server.Do(t, plant...)
		before, _ := server.Snapshot(t).Get(tokenKey)
		h, err := l.Lock(t.Context(), redlatch.WithWait(time.Minute))
		require.Error(t, err)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		require.Nil(t, h)
		after, _ := server.Snapshot(t).Get(tokenKey)
		require.Equal(t, before, after)
		require.Zero(t, server.Do(t, "EXISTS", name).Int())
		server.Do(t, "DEL", tokenKey)
	}
	hold := fixture.Take(t, l)
	server.Do(t, "SET", tokenKey, "many")
	_, err := l.TryLock(hold.Context())
	require.Error(t, err)
	require.Equal(t, "1", server.Do(t, "HGET", name, hold.Owner().String()).Text())
	require.NoError(t, hold.Err(), "a refused re-entry ends nothing")
	fixture.Release(t, hold)
	require.NotContains(t, server.Snapshot(t).Keys(), name)
}

// The counter stays until the caller says that the name is used no more, and is right.
func TestOnlyTheTokenOfAnUnusedLockIsForgotten(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	l := fencedlock.New(client, name)
	refused := func(last int64, why string) {
		t.Helper()
		_, err := l.ForgetToken(t.Context(), last)
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.ErrorContains(t, err, why)
		var typed *redlatch.Error
		require.ErrorAs(t, err, &typed)
		require.Equal(t, name, typed.Name)
	}
	forgets := func(last int64, want bool) {
		t.Helper()
		forgotten, err := l.ForgetToken(t.Context(), last)
		require.NoError(t, err)
		require.Equal(t, want, forgotten)
	}
	forgets(1, false) // there is no counter
	setAhead(t, server)
	hold := fixture.Take(t, l)
	refused(ahead+1, "currently held")
	require.NoError(t, hold.Err())
	fixture.Release(t, hold)
	fixture.Release(t, fixture.Take(t, l)) // used since
	refused(ahead+1, "its latest token does not match the given token")
	requireCounter(t, server, ahead+2)
	forgets(ahead+2, true)
	require.Empty(t, server.Snapshot(t).Keys())
	again := fixture.Take(t, l)
	require.WithinDuration(t, time.Now(), time.UnixMicro(again.Token()), time.Minute, "the next token comes from the clock")
	fixture.Release(t, again)
}

func TestInvalidCallForgetsNoToken(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	setAhead(t, server)
	dead, cancel := context.WithCancel(t.Context())
	cancel()
	closed := fixture.Open(t, server.URL())
	require.NoError(t, closed.Close())
	for _, c := range []struct {
		ctx  context.Context
		lock *fencedlock.Lock
		why  error
	}{
		{dead, fencedlock.New(client, name), context.Canceled},
		{t.Context(), fencedlock.New(client, ""), redlatch.ErrBadName},
		{t.Context(), fencedlock.New(nil, name), redlatch.ErrClosed},
		{t.Context(), fencedlock.New(closed, name), redlatch.ErrClosed},
	} {
		_, err := c.lock.ForgetToken(c.ctx, ahead)
		require.ErrorIs(t, err, c.why)
		_, err = c.lock.Token(c.ctx)
		require.ErrorIs(t, err, c.why)
	}
	requireCounter(t, server, ahead)
}

func TestHandleOfAnotherKindHasNoTokenToForget(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	_, err := (&fencedlock.Lock{Handle: rlock.New(client, name).Handle}).ForgetToken(t.Context(), 1)
	require.ErrorContains(t, err, "no token to forget")
}
