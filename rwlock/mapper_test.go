package rwlock_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

func TestOnlyTheNameOfAReadWriteLockIsMappedTwice(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client, err := redlatch.Open(t.Context(), config.Config{
		Servers: config.Single(server.URL()), MapReadWriteTwice: true, Timeout: redistest.PatientTimeout,
		NameMapper: func(name string) string { return "app:" + name },
	})
	require.NoError(t, err)
	defer client.Close()
	for key, lock := range map[string]redlatch.Locker{
		"app:app:r": rwlock.New(client, "r").Read(),
		"app:app:w": rwlock.New(client, "w").Write(),
		"app:p":     rlock.New(client, "p"),
	} {
		hold, err := lock.TryLock(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{key}, server.Do(t, "KEYS", key).Texts())
		require.NoError(t, hold.Unlock(t.Context()))
	}
}
