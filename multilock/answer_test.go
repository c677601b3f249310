package multilock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
)

func TestMajorityDoesNotWaitForASilentMember(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{time.Minute, 100 * time.Millisecond} {
		fixture.Virtual(t, func(t *testing.T) {
			a, b, silent := fixture.New(t), fixture.New(t), fixture.New(t, fixture.Patient)
			silent.Server.Stop(t)
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			began := time.Now()
			a.Release(a.TakeAs(ctx, multilock.NewRed(a.Lock(), b.Lock(), silent.Lock())))
			require.Less(t, time.Since(began), 200*time.Millisecond)
			silent.Server.Cont(t)
			a.Until(func() bool { return silent.Client.Stats().InDoubt == 0 })
			silent.RequireNothingLeft()
		})
	}
}

func TestMajorityIsRefusedOnlyIfWaitingCannotBringOne(t *testing.T) {
	t.Parallel()
	const forbidden, loading = "NOPERM no permissions", "LOADING the dataset"
	for answers, check := range map[[3]string]func(require.TestingT, error, error, ...any){
		{forbidden, loading, ""}:        require.NotErrorIs,
		{forbidden, forbidden, ""}:      require.ErrorIs,
		{forbidden, forbidden, loading}: require.ErrorIs,
	} {
		fixture.Virtual(t, func(t *testing.T) {
			var members []redlatch.Locker
			for _, words := range answers {
				r := fixture.New(t)
				members = append(members, r.Lock())
				if words != "" {
					r.Relay.Next(redistest.SendsScript(), redistest.AnswerError(words))
				}
			}
			_, err := multilock.NewRed(members...).TryLock(t.Context())
			require.ErrorIs(t, err, redlatch.ErrUnavailable)
			check(t, err, redlatch.ErrRefused, answers)
		})
	}
}
