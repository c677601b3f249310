package docs_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
)

// The times are those of docs/guarantees.md and of redlatch unlock --help.
func TestForcedUnlockIsNoticedWhateverTheLease(t *testing.T) {
	for name, lengthen := range map[string]func(*rlock.Lock, *redlatch.Hold) error{
		"default lease": func(*rlock.Lock, *redlatch.Hold) error { return nil },
		"Extend": func(_ *rlock.Lock, hold *redlatch.Hold) error {
			return hold.Extend(hold.Context(), 10*time.Minute)
		},
		"re-entry": func(lock *rlock.Lock, hold *redlatch.Hold) error {
			_, err := lock.Lock(hold.Context(), redlatch.WithLease(10*time.Minute))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPods(t, func(t *testing.T, p pods) {
				lock := rlock.New(p.clients[0], "order:1001")
				hold, err := lock.Lock(t.Context())
				require.NoError(t, err)
				require.NoError(t, lengthen(lock, hold))
				began := time.Now()
				_, err = rlock.New(p.clients[1], "order:1001").ForceUnlock(t.Context())
				require.NoError(t, err)
				<-hold.Lost()
				require.InDelta(t, 10*time.Second, time.Since(began), float64(time.Second))
			})
		})
	}
}
