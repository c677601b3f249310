package redisgate_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/fencedlock/gate/redisgate"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	key   = "stock:1001"
	fence = "redlatch_fence:{stock:1001}"
)

// start starts a server with a gate. The script is tested on other servers by package lua.
func start(t *testing.T) (*redistest.Server, *redisgate.Gate) {
	t.Helper()
	server := redistest.Start(t)
	return server, redisgate.New(server.Client(t))
}

// requireStale checks that a token was refused because of a newer one.
func requireStale(t *testing.T, err error, token, newest int64) {
	t.Helper()
	var stale *gate.StaleError
	require.ErrorAs(t, err, &stale)
	require.Equal(t, gate.StaleError{Resource: key, Token: token, Newest: newest}, *stale)
}

// requireTTL checks what is left of a key's time.
func requireTTL(t *testing.T, e *redistest.Server, key string, low, high time.Duration) {
	t.Helper()
	entry, there := e.Snapshot(t).Get(key)
	require.True(t, there, key)
	require.GreaterOrEqual(t, entry.TTL, low)
	require.LessOrEqual(t, entry.TTL, high)
}

func TestLateWriterChangesNothing(t *testing.T) {
	e, g := start(t)
	require.NoError(t, g.Set(t.Context(), key, 34, "12", 0))
	const kept = `string "redlatch_fence:{stock:1001}" stays
    "34"
string "stock:1001" stays
    "12"
`
	require.Equal(t, kept, e.Snapshot(t).Content())
	requireStale(t, g.Set(t.Context(), key, 33, "13", time.Minute), 33, 34)
	requireStale(t, g.HSet(t.Context(), key, 33, map[string]string{"left": "13"}), 33, 34)
	requireStale(t, g.Del(t.Context(), key, 33), 33, 34)
	requireStale(t, g.Admit(t.Context(), key, 33), 33, 34)
	require.Equal(t, kept, e.Snapshot(t).Content())
}

func TestHolderWritesAsOftenAsItLikes(t *testing.T) {
	e, g := start(t)
	newest, err := g.Newest(t.Context(), key)
	require.NoError(t, err)
	require.Zero(t, newest, "nobody has written it")
	for _, value := range []string{"12", "11", "11", "", "\x00\xff\r\n"} {
		require.NoError(t, g.Set(t.Context(), key, 34, value, 0))
		require.Equal(t, value, e.Do(t, "GET", key).Text())
	}
	require.NoError(t, g.Set(t.Context(), key, 35, "10", 0))
	newest, err = g.Newest(t.Context(), key)
	require.NoError(t, err)
	require.EqualValues(t, 35, newest)
}

func TestHSetKeepsOtherFieldsAndTheTTL(t *testing.T) {
	e, g := start(t)
	e.Do(t, "HSET", key, "left", "12", "place", "B7")
	e.Do(t, "PEXPIRE", key, "100000")
	require.NoError(t, g.HSet(t.Context(), key, 34, map[string]string{"left": "11", "sold": "1"}))
	require.Equal(t, `string "redlatch_fence:{stock:1001}" stays
    "34"
hash "stock:1001" expires
    "left" = "11"
    "place" = "B7"
    "sold" = "1"
`, e.Snapshot(t).Content())
	requireStale(t, g.HSet(t.Context(), key, 1, map[string]string{"left": "12"}), 1, 34)
	require.Equal(t, "11", e.Do(t, "HGET", key, "left").Text())
}

// Otherwise a late writer would bring back a key that was deleted or has expired.
func TestFenceOutlivesItsKey(t *testing.T) {
	e, g := start(t)
	require.NoError(t, g.HSet(t.Context(), key, 34, map[string]string{"left": "12"}))
	require.NoError(t, g.Del(t.Context(), key, 34))
	const fenced = `string "redlatch_fence:{stock:1001}" stays
    "34"
`
	require.Equal(t, fenced, e.Snapshot(t).Content())
	requireStale(t, g.Set(t.Context(), key, 33, "13", 0), 33, 34)
	require.NoError(t, g.Del(t.Context(), key, 34), "nothing to delete is no error")

	require.NoError(t, g.Set(t.Context(), key, 34, "12", time.Millisecond))
	require.Eventually(t, func() bool { return len(e.Snapshot(t).Entries) == 1 }, 10*time.Second, time.Millisecond)
	requireStale(t, g.Set(t.Context(), key, 33, "13", 0), 33, 34)
	require.Equal(t, fenced, e.Snapshot(t).Content())
}

func TestRetentionIsCountedFromTheLastAdmission(t *testing.T) {
	e, forever := start(t)
	short := redisgate.New(e.Client(t), redisgate.WithRetention(time.Hour))
	require.NoError(t, short.Admit(t.Context(), key, 34))
	e.Do(t, "PEXPIRE", fence, "50000") // as if most of it had passed
	requireStale(t, short.Admit(t.Context(), key, 33), 33, 34)
	requireTTL(t, e, fence, 0, 50*time.Second) // a refused one renews nothing
	require.NoError(t, short.Set(t.Context(), key, 34, "12", time.Minute))
	requireTTL(t, e, fence, 59*time.Minute, time.Hour)
	requireTTL(t, e, key, 40*time.Second, time.Minute)
	require.NoError(t, forever.Admit(t.Context(), key, 34))
	requireTTL(t, e, fence, redistest.NoTTL, redistest.NoTTL)
}

func TestErrorOfTheServerIsNotStaleAndWritesNothing(t *testing.T) {
	e, g := start(t)
	for _, broken := range []struct {
		plant []string
		words string
	}{
		{[]string{"SET", fence, "abc"}, fence},
		{[]string{"SET", fence, "9223372036854775808"}, "64-bit integer"},
		{[]string{"RPUSH", fence, "34"}, "WRONGTYPE"},
		{[]string{"SET", key, "12"}, "WRONGTYPE"},
	} {
		e.FlushAll(t)
		e.Do(t, broken.plant...)
		before, there := e.Snapshot(t).Get(key)
		err := g.HSet(t.Context(), key, 34, map[string]string{"left": "11"})
		require.ErrorContains(t, err, broken.words)
		require.NotErrorIs(t, err, gate.ErrStale)
		after, stillThere := e.Snapshot(t).Get(key)
		require.Equal(t, there, stillThere)
		require.Equal(t, before, after)
	}
	requireStale(t, g.Admit(t.Context(), key, 33), 33, 34) // the token has been seen
}

// Redis runs one script at a time, so nothing comes between check and write.
func TestWriteIsOneScript(t *testing.T) {
	server := redistest.Start(t)
	g := redisgate.New(server.Client(t))
	require.NoError(t, g.Set(t.Context(), key, 34, "12", 0)) // the server knows the script now
	server.ResetStats(t)
	require.NoError(t, g.Set(t.Context(), key, 34, "11", 0))
	require.Equal(t, map[string]int64{"evalsha": 1, "get": 1, "set": 2}, server.CommandStats(t))
	server.Do(t, "SCRIPT", "FLUSH")
	require.NoError(t, g.Set(t.Context(), key, 34, "10", 0), "a restart of the server forgets scripts")
}

func TestErrorsClipALongKey(t *testing.T) {
	e, g := start(t)
	long := strings.Repeat("k", 60_000)
	require.NoError(t, g.Admit(t.Context(), long, 34))
	stale := g.Admit(t.Context(), long, 33)
	e.Do(t, "SET", redisgate.FenceKey(long), "no token")
	_, unread := g.Newest(t.Context(), long)
	for says, err := range map[string]error{
		"stale":                     stale,
		"read the fence":            unread,
		"must hold a fencing token": g.Admit(t.Context(), long, 35),
		"TTL":                       g.Set(t.Context(), long, 35, "12", -1),
		"no fields":                 g.HSet(t.Context(), long, 35, nil),
	} {
		require.ErrorContains(t, err, says)
		require.Less(t, len(err.Error()), 1000, says)
	}
}

func TestInvalidCallsAreNotSent(t *testing.T) {
	server := redistest.Start(t)
	client := server.Client(t)
	g := redisgate.New(client)
	server.ResetStats(t)
	require.ErrorIs(t, g.Set(t.Context(), key, 0, "12", 0), gate.ErrNoToken)
	require.ErrorIs(t, g.Del(t.Context(), key, -1), gate.ErrNoToken)
	require.ErrorContains(t, g.Set(t.Context(), "", 34, "12", 0), "empty")
	require.ErrorContains(t, g.HSet(t.Context(), key, 34, nil), "no fields")
	for _, ttl := range []time.Duration{-1, time.Microsecond, config.MaxLease + 1} {
		require.ErrorContains(t, g.Set(t.Context(), key, 34, "12", ttl), "TTL")
	}
	for _, d := range []time.Duration{0, -1, time.Microsecond, config.MaxLease + 1} {
		bad := redisgate.New(client, redisgate.WithRetention(d))
		require.ErrorContains(t, bad.Admit(t.Context(), key, 34), "WithRetention")
		_, err := bad.Newest(t.Context(), key)
		require.ErrorContains(t, err, "WithRetention")
	}
	require.ErrorContains(t, redisgate.New(nil).Admit(t.Context(), key, 34), "without a client")
	require.Empty(t, server.CommandStats(t))
}

// clustered is a client of a cluster that must not be asked.
type clustered struct{ rueidis.Client }

func (clustered) Mode() rueidis.ClientMode { return rueidis.ClientModeCluster }

func TestFenceIsInTheSlotOfItsKeyOrTheKeyIsRefused(t *testing.T) {
	for _, name := range []string{"x", key, "{tenant}:stock", "a{b}c", "a{b}c{d}", "a{}b", "ключ", "a\x00b"} {
		if config.SlotSafe(name) == nil {
			require.Equal(t, config.Slot(name), config.Slot(redisgate.FenceKey(name)), "%q", name)
		}
	}
	g := redisgate.New(clustered{})
	for _, name := range []string{"a}b", "a{b", "{}x"} {
		require.ErrorContains(t, g.Set(t.Context(), name, 34, "12", 0), "slot", "%q", name)
		_, err := g.Newest(t.Context(), name)
		require.ErrorContains(t, err, "slot")
	}
	single := redisgate.New(redistest.Start(t).Client(t))
	require.NoError(t, single.Set(t.Context(), "a}b", 34, "12", 0), "there are no slots on a single server")
	require.ErrorIs(t, single.Set(t.Context(), "a}b", 33, "12", 0), gate.ErrStale)
}

func TestContextErrorIsReturned(t *testing.T) {
	g := redisgate.New(redistest.Start(t).Client(t))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := g.Set(ctx, key, 34, "12", 0)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, key)
	_, err = g.Newest(ctx, key)
	require.ErrorIs(t, err, context.Canceled)
}
