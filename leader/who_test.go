package leader_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestFollowerLearnsTheAddressOfEachLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		ctx, stop := context.WithCancel(t.Context())
		seen, ended := make(chan string, 10), make(chan error, 3)
		go func() {
			ended <- leader.Watch(ctx, rlock.New(server.Client(), "billing"), time.Second, func(l leader.Leader) {
				if !l.Exists() {
					l.Note = "nobody"
				}
				seen <- l.Note
			})
		}()
		campaign := func(address string, term time.Duration) {
			lock := redlatch.With(rlock.New(server.Client(), "billing"), redlatch.WithNote(address))
			ended <- leader.Run(ctx, lock, func(ctx context.Context) error {
				if who, err := leader.Who(ctx, lock); err != nil || who.Owner != redlatch.HoldOf(ctx).Owner() {
					return errors.Join(err, errors.New("it does not find itself"))
				}
				time.Sleep(term)
				return nil
			})
		}
		require.Equal(t, "nobody", <-seen)
		time.Sleep(500 * time.Millisecond)
		go campaign("10.0.0.7:8080", 2*time.Minute)
		require.Equal(t, "10.0.0.7:8080", <-seen)
		server.Down()
		time.Sleep(15 * time.Second)
		server.Up()
		time.Sleep(15 * time.Second)
		go campaign("10.0.0.8:8080", time.Minute)
		require.Equal(t, "10.0.0.8:8080", <-seen)
		require.Equal(t, "nobody", <-seen)
		require.NoError(t, errors.Join(<-ended, <-ended))
		stop()
		require.ErrorIs(t, <-ended, context.Canceled)
	})
}

func TestOnlyAnExclusiveHolderLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		rw := rwlock.New(client, "doc")
		redlatchtest.Hold(t, rw.Read())
		who, err := leader.Who(t.Context(), rw.Write())
		require.NoError(t, err)
		require.False(t, who.Exists())
		for _, lock := range []redlatch.Locker{rw.Read(), semaphore.NewExpirable(client, "seats")} {
			require.ErrorIs(t, leader.Watch(t.Context(), lock, time.Second, func(leader.Leader) {}), errors.ErrUnsupported)
		}
		require.ErrorContains(t, leader.Watch(t.Context(), rw.Write(), 0, func(leader.Leader) {}), "interval")
		ctx, stop := context.WithCancel(t.Context())
		err = leader.Watch(ctx, rw.Write(), time.Millisecond, func(leader.Leader) { stop() })
		require.ErrorIs(t, err, context.Canceled, "the shortest interval is allowed")
	})
}
