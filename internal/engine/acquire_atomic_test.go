package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/session"
)

// Unlocking the mutex runs queued callbacks, which can panic. The caller's deferred Unlock would
// then crash the process, unless the mutex is locked again.
func TestAtomicAttemptLocksTheMutexAgainAfterAPanic(t *testing.T) {
	t.Parallel()
	cfg, err := config.Config{Servers: config.Single("redis://127.0.0.1:1")}.WithDefaults() // never dialled
	require.NoError(t, err)
	e := newEngine(cfg, session.Options{})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.AfterUnlock(func() { panic("callback") })
	a := &atomicAcquisition{engine: e}
	require.PanicsWithValue(t, "callback", func() { _ = a.runAcquireScriptRelocking(nil, nil) })
}
