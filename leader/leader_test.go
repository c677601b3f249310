package leader_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestMain(m *testing.M) {
	redistest.DiscardDefaultLog()
	goleak.VerifyTestMain(m)
}

const name = "billing:leader"

// candidate is a process that wants to lead.
type candidate struct {
	client *redlatch.Client
	leads  chan context.Context // when it begins to lead
	resign chan error           // what its function is to return
	ended  chan error           // what Run has returned
}

func run(ctx context.Context, server *redlatchtest.Server) *candidate {
	c := &candidate{server.Client(), make(chan context.Context, 10), make(chan error), make(chan error, 1)}
	go func() {
		c.ended <- leader.Run(ctx, rlock.New(c.client, name), func(ctx context.Context) error {
			c.leads <- ctx
			select {
			case err := <-c.resign:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	return c
}

func TestOneLeadsAndTheNextTakesOverWhenItGivesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		first := run(t.Context(), server)
		<-first.leads
		second := run(t.Context(), server)
		time.Sleep(time.Hour / 6)
		require.Empty(t, second.leads)

		done := errors.New("it is done")
		first.resign <- done
		require.ErrorIs(t, <-first.ended, done)
		began := time.Now()
		<-second.leads
		require.Less(t, time.Since(began), time.Second)
		second.resign <- nil
		require.NoError(t, <-second.ended)
	})
}

func TestACancelledLeaderMakesRoomAtOnceAndACrashedOneAfterItsLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		ctx, cancel := context.WithCancel(t.Context())
		first := run(ctx, server)
		<-first.leads
		second := run(t.Context(), server)
		cancel()
		require.ErrorIs(t, <-first.ended, context.Canceled)
		began := time.Now()
		<-second.leads
		require.Less(t, time.Since(began), time.Second)

		third := run(t.Context(), server)
		require.NoError(t, second.client.Close())
		require.ErrorIs(t, <-second.ended, redlatch.ErrClosed)
		<-third.leads
		require.Less(t, time.Since(began), config.DefaultLockWatchdogTimeout+time.Second)
		third.resign <- nil
		require.NoError(t, <-third.ended)
	})
}

func TestALeaderLeadsAgainAfterALossAndAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		c := run(t.Context(), server)
		work := <-c.leads
		server.Lose()
		<-work.Done()
		require.ErrorIs(t, context.Cause(work), redlatch.ErrLost)

		work = <-c.leads
		server.Down()
		<-work.Done()
		time.Sleep(time.Hour)
		require.Empty(t, c.ended)
		server.Up()
		began := time.Now()
		<-c.leads
		require.Less(t, time.Since(began), time.Minute)
		c.resign <- nil
		require.NoError(t, <-c.ended)
	})
}

func TestRunReturnsTheResultOfADeposedFunctionAfterItsContextIsDone(t *testing.T) {
	t.Parallel()
	withEveryKind(t, func(t *testing.T, server *redlatchtest.Server, lock redlatch.Locker) {
		for _, result := range []error{errSettings, nil} {
			ctx, cancel := context.WithCancel(t.Context())
			err := leader.Run(ctx, lock, func(ctx context.Context) error {
				server.Lose()
				fixture.WithinLimit(t, time.Minute, ctx.Done(), "the loss of the leadership")
				cancel()
				return result
			})
			cancel()
			require.Equal(t, result, err)
		}
	})
}

func TestTheLeaderHasItsToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		require.Nil(t, leader.Hold(t.Context()))
		var last int64
		for range 2 {
			require.NoError(t, leader.Run(t.Context(), fencedlock.New(server.Client(), name), func(ctx context.Context) error {
				require.Greater(t, leader.Hold(ctx).Token(), last)
				last = leader.Hold(ctx).Token()
				return nil
			}))
		}
		require.ErrorIs(t, leader.Run(t.Context(), rlock.New(server.Client(), ""), nil), redlatch.ErrBadName)
	})
}

// Otherwise nobody leads, and nobody says why.
func TestRunEndsWhenItsUserIsRefused(t *testing.T) {
	t.Parallel()
	for change, says := range map[string]string{"resetkeys": "the server's ACL denied the request", "resetpass": "WRONGPASS"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithUser("shop on >s3cret ~* &* +@all"))
			client := fixture.Open(t, "redis://shop:s3cret@"+server.Addr())
			server.Do(t, "ACL", "SETUSER", "shop", change)
			server.Do(t, "CLIENT", "KILL", "USER", "shop")
			ctx, cancel := context.WithTimeout(t.Context(), fixture.Patience)
			defer cancel()
			require.ErrorContains(t, leader.Run(ctx, rlock.New(client, name), nil), says)
			require.NoError(t, ctx.Err())
			server.Do(t, "ACL", "SETUSER", "shop", "allkeys", ">s3cret") // Close waits until all is settled
		})
	}
}

// One of three servers refuses the user, which the majority can do without. The others are in use,
// or down.
func TestRunWaitsForTheMajorityThoughOneServerRefusesItsUser(t *testing.T) {
	t.Parallel()
	for _, down := range []bool{false, true} {
		refusing, second, third := redistest.Start(t, redistest.WithUser("shop on >s3cret ~* &* +@all")), redistest.Start(t), redistest.Start(t)
		// Not patient: its Close waits for one timeout, since the server refuses to settle
		// anything.
		members := []redlatch.Locker{rlock.New(fixture.Open(t, "redis://shop:s3cret@"+refusing.Addr(), fixture.Hasty), name)}
		for _, url := range []string{second.URL(), third.URL()} {
			members = append(members, rlock.New(fixture.Open(t, url, fixture.Hasty, fixture.Patient), name))
		}
		refusing.Do(t, "ACL", "SETUSER", "shop", "resetkeys")
		holds := []*redlatch.Hold{fixture.Take(t, members[1]), fixture.Take(t, members[2])}
		if down {
			fixture.Release(t, holds...)
			second.Kill(t)
		}
		ended := make(chan error, 1)
		go func() {
			ended <- leader.Run(t.Context(), multilock.NewRed(members...), func(context.Context) error { return nil }, redlatch.WithWait(fixture.Span(300*time.Millisecond)))
		}()
		select {
		case err := <-ended:
			require.Fail(t, "ended", "%v", err)
		case <-time.After(fixture.Span(2 * time.Second)):
		}
		if down {
			second.Restart(t)
		} else {
			fixture.Release(t, holds...)
		}
		require.NoError(t, <-ended)
	}
}

func TestRunWaitsUntilTheServerHasMemoryAgain(t *testing.T) {
	t.Parallel()
	server, seen := redistest.Start(t), make(fixture.Events, 100)
	client := fixture.Observed(t, server.URL(), seen)
	server.Do(t, "CONFIG", "SET", "maxmemory", "1")
	ended := make(chan error)
	go func() {
		ended <- leader.Run(t.Context(), rlock.New(client, name), func(context.Context) error { return nil })
	}()
	require.ErrorContains(t, seen.Await(t, redlatch.EventNotAcquired).Err, "OOM")
	server.Do(t, "CONFIG", "SET", "maxmemory", "0")
	require.NoError(t, <-ended)
}
