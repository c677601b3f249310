package session

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/lifetime"
)

func TestRequestsEndAMomentAfterTheirCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life, end := context.WithCancel(t.Context())
		defer end()
		caller, leave := context.WithCancel(t.Context())
		limit := (&Session{Life: life}).NewCallContext(caller)
		defer limit.End()
		request := WithTimeout(&limit, time.Hour)
		defer request.End()
		require.NoError(t, request.Err())
		leave()
		left := time.Now()
		synctest.Wait()
		require.NoError(t, request.Err(), "an answer on its way can still come")
		<-request.Done()
		require.ErrorIs(t, request.Err(), context.Canceled)
		require.LessOrEqual(t, time.Since(left), CancelGrace)
	})
}

// borrowed is a user's context. Each of its methods panics once Context is nil.
type borrowed struct{ context.Context }

func TestWatcherEndsARequestWithoutCallingTheUsersContext(t *testing.T) {
	const deadline = time.Second + time.Millisecond // between two polls
	s := &Session{Life: context.Background()}
	for name, derive := range map[string]func(context.Context) context.Context{
		"Caller": func(user context.Context) context.Context { return new(s.NewCallContext(user)) },
		"Release": func(user context.Context) context.Context {
			return new(s.NewCallContext(lifetime.NewReleaseContext(user)))
		},
		"Parent": func(user context.Context) context.Context { return user },
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			user, began := &borrowed{ctx}, time.Now()
			request := new(conn.Watcher).Begin(WithTimeout(derive(user), time.Hour))
			user.Context = nil
			<-request.Done()
			require.WithinRange(t, time.Now(), began.Add(deadline), began.Add(deadline+CancelGrace), name)
		})
	}
}

// Acquisitions can be so many that a slow server's connection has no room for more requests.
func TestReleaseDoesNotWaitBehindAcquisitions(t *testing.T) {
	s := &Session{Life: t.Context()}
	acquisition, release := s.NewCallContext(t.Context()), s.NewUnlockContext(t.Context())
	for limit, priority := range map[*CallContext]conn.Priority{&acquisition: conn.Normal, &release: conn.Urgent} {
		request := WithTimeout(limit, time.Hour)
		require.Equal(t, priority, conn.PriorityOf(request))
		request.End()
		limit.End()
	}
}

func TestRequestEndsAtTheFirstOfItsTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := WithTimeout(t.Context(), time.Second)
		defer limit.End()
		for within, want := range map[time.Duration]time.Duration{time.Hour: time.Second, time.Millisecond: time.Millisecond} {
			request := WithTimeout(limit, within)
			until, ok := request.Deadline()
			require.True(t, ok)
			require.Equal(t, want, time.Until(until))
			request.End()
		}
		request := WithTimeout(limit, time.Hour)
		defer request.End()
		<-request.Done()
		require.ErrorIs(t, request.Err(), context.DeadlineExceeded)
	})
}

func TestEachRequestOfACallHasAContextOfItsOwn(t *testing.T) {
	call := (&Session{Life: t.Context()}).NewCallContext(t.Context())
	defer call.End()
	first := WithTimeout(&call, time.Hour)
	first.End()
	second := WithTimeout(&call, time.Hour)
	defer second.End()
	require.ErrorIs(t, first.Err(), context.Canceled)
	require.NoError(t, second.Err())
}

func TestUnusedRequestContextIsCancelledByEnd(t *testing.T) {
	limit := WithTimeout(t.Context(), time.Hour)
	limit.End()
	require.ErrorIs(t, limit.Err(), context.Canceled)
}

// BenchmarkRequestContext measures the contexts of a call whose only request gets a quick reply.
func BenchmarkRequestContext(b *testing.B) {
	s := &Session{Life: b.Context()}
	for name, standard := range map[string]bool{"lazy": false, "standard": true} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				call := s.NewCallContext(b.Context())
				request := WithTimeout(&call, time.Second)
				if standard {
					request.Done() // makes the contexts of both
				}
				request.End()
				call.End()
			}
		})
	}
}

func TestPriorityAndCreditSurviveWrappers(t *testing.T) {
	credit := &Credit{}
	call := &CallContext{RequestContext: RequestContext{parent: t.Context(), priority: conn.Brief}, credit: credit}
	defer call.End()
	limited, cancel := context.WithTimeout(call, time.Hour)
	defer cancel()
	request := WithTimeout(context.WithoutCancel(limited), time.Hour)
	defer request.End()
	require.Equal(t, conn.Brief, conn.PriorityOf(request))
	require.Same(t, credit, request.Value(creditKey{}))
	require.Nil(t, request.inner.Load(), "reading them stays cheap")
	require.Equal(t, conn.Urgent, conn.PriorityOf(context.WithoutCancel(conn.AsUrgent(t.Context()))))
	require.Equal(t, conn.Normal, conn.PriorityOf(t.Context()))
}
