package maplock_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/maplock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// The names are compared with those of a JVM in package interop.

type handle interface {
	redlatch.Locker
	ForceUnlock(ctx context.Context) (bool, error)
	Inspect(ctx context.Context) (redlatch.Inspection, error)
}

func locksOf(k maplock.Key) []handle {
	return []handle{k.Lock(), k.FairLock(), k.ReadWriteLock().Read(), k.ReadWriteLock().Write()}
}

func TestInvalidKeyFailsEachCallAndTouchesNothing(t *testing.T) {
	server := redlatchtest.New(t)
	client := server.Client()
	// A key that can't be encoded must not fall back on the lock with the name of its map.
	held := redlatchtest.Hold(t, rlock.New(client, "carts"))
	for why, k := range map[string]maplock.Key{
		`"a\xff" is not valid UTF-8`:  maplock.Of(client, "carts", codec.Kryo5, "a\xff"),
		"Codec(0) is not a codec":     maplock.Of(client, "carts", 0, int64(1)),
		"the name is empty":           maplock.Of(client, "", codec.String, "a"),
		"must be between 1 and 65536": maplock.Of(client, strings.Repeat("m", config.MaxNameLength), codec.String, "a"),
	} {
		for _, l := range locksOf(k) {
			_, lockErr := l.Lock(t.Context())
			_, forceErr := l.ForceUnlock(t.Context())
			_, inspectErr := l.Inspect(t.Context())
			for _, err := range []error{lockErr, forceErr, inspectErr} {
				require.ErrorIs(t, err, redlatch.ErrBadName, why)
				require.ErrorContains(t, err, why)
			}
		}
	}
	require.Equal(t, []string{"carts"}, server.Keys())
	require.NoError(t, held.Unlock(t.Context()))
}

func TestKeyWithoutAClientIsAnError(t *testing.T) {
	for _, k := range []maplock.Key{{}, maplock.Of(nil, "carts", codec.Kryo5, "a")} {
		for _, l := range locksOf(k) {
			_, err := l.TryLock(t.Context())
			require.ErrorContains(t, err, "without a client")
		}
	}
}

func TestOptionsReachTheLock(t *testing.T) {
	l := maplock.Of(redlatchtest.New(t).Client(), "carts", codec.Kryo5, "a").Lock(rlock.NonReentrant())
	hold, err := l.TryLock(t.Context())
	require.NoError(t, err)
	_, err = l.TryLock(hold.Context())
	require.ErrorIs(t, err, redlatch.ErrReentry)
	require.NoError(t, hold.Unlock(t.Context()))
}
