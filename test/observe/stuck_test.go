package observe_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

const (
	lateWorkLine = "a function keeps its lock long after its context has ended"
	stuckLine    = "calls keep giving up on a lock that one owner has held for a long time"
	deadlockLine = "possible deadlock"
)

// scene is two pods and a Java service around the lock "l". The pods share a log.
type scene struct {
	sync.WaitGroup
	ctx            context.Context
	kind           fixture.MakeLock
	pod, peer, jvm *redlatch.Client
}

// play runs a scene for so long, and returns its lines about stuck locks.
func play(t *testing.T, kind fixture.MakeLock, length time.Duration, begin func(*scene)) (lines []string) {
	t.Helper()
	fixture.Virtual(t, func(t *testing.T) {
		server, log := redlatchtest.New(t), new(fixture.LogBuffer)
		ctx, cancel := context.WithCancel(t.Context())
		s := &scene{ctx: ctx, kind: kind, pod: server.Client(log.Option()), peer: server.Client(log.Option()), jvm: server.Java()}
		begin(s)
		time.Sleep(length)
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, lateWorkLine) || strings.Contains(line, stuckLine) || strings.Contains(line, deadlockLine) {
				lines = append(lines, line)
			}
		}
		cancel()
		s.Wait()
	})
	return lines
}

func plainLock(c *redlatch.Client, name string) redlatch.Locker { return rlock.New(c, name) }

// exclusiveKinds are the locks whose holder keeps the next caller out.
func exclusiveKinds(t *testing.T) map[string]fixture.MakeLock {
	t.Helper()
	kinds := kindsAndPermits(t, 1)
	delete(kinds, "read")
	kinds["multi"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return multilock.New(rlock.New(c, name), rlock.New(c, name+":second"))
	}
	return kinds
}

func (s *scene) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
	return nil
}

func (s *scene) hangInDriver(context.Context) error { return s.sleep(24 * time.Hour) }

func (s *scene) hang(c *redlatch.Client, opts ...redlatch.AcquireOption) {
	l := s.kind(c, "l")
	s.Go(func() { _ = redlatch.Run(s.ctx, l, s.hangInDriver, opts...) })
}

// knock lets the peer call the lock again and again, with a pause before each call.
func (s *scene) knock(pause, wait time.Duration) { s.knockAt(s.kind(s.peer, "l"), pause, wait) }

func (s *scene) knockAt(l redlatch.Locker, pause, wait time.Duration) {
	s.Go(func() {
		for s.sleep(pause) == nil && s.ctx.Err() == nil {
			_ = redlatch.Run(s.ctx, l, func(context.Context) error { return nil }, redlatch.WithWait(wait))
		}
	})
}

func (s *scene) elect(opts ...redlatch.AcquireOption) {
	for _, c := range []*redlatch.Client{s.pod, s.peer} {
		l := s.kind(c, "l")
		s.Go(func() { _ = leader.Run(s.ctx, l, s.hangInDriver, opts...) })
	}
}

// churn lets so many callers of each client hold the lock in turns.
func (s *scene) churn(ctx context.Context, callers int, hold time.Duration, clients ...*redlatch.Client) {
	for i := range callers * len(clients) {
		l := s.kind(clients[i%len(clients)], "l")
		s.Go(func() {
			for ctx.Err() == nil {
				_ = redlatch.Run(ctx, l, func(context.Context) error { return s.sleep(hold) }, redlatch.WithWait(3*time.Second))
			}
		})
	}
}

func TestStuckFunctionIsLoggedOnceAfterItsContextHasEnded(t *testing.T) {
	t.Parallel()
	for name, kind := range exclusiveKinds(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lines := play(t, kind, 2*time.Minute, func(s *scene) {
				s.Go(func() {
					ctx, cancel := context.WithTimeout(s.ctx, 18*time.Second)
					defer cancel()
					_ = redlatch.Run(ctx, kind(s.pod, "l"), s.hangInDriver)
				})
			})
			require.Len(t, lines, 1)
			assert.Regexp(t, lateWorkLine+`.* held=50s code=\S+hangInDriver error="context deadline exceeded" next="redlatch inspect l`, lines[0])
		})
	}
}

func TestStuckHolderIsLoggedByItsWaitersAtEachFourfoldAge(t *testing.T) {
	t.Parallel()
	for name, kind := range exclusiveKinds(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lines := play(t, kind, 4*time.Minute, func(s *scene) {
				s.hang(s.pod, redlatch.WithLease(time.Hour))
				s.knock(3*time.Second, 2*time.Second)
			})
			require.Len(t, lines, 2)
			assert.Regexp(t, stuckLine+`" lock=l calls=\d+ owner=\S+ held=3\ds process=\S+/\d+ code=\S+hangInDriver next="redlatch inspect l"`, lines[0])
			assert.Regexp(t, ` held=2m\d+s `, lines[1])
		})
	}
}

func TestStuckJavaHolderIsLoggedAfterAMinuteOfEvidence(t *testing.T) {
	t.Parallel()
	for name, kind := range exclusiveKinds(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lines := play(t, kind, 2*time.Minute, func(s *scene) {
				s.hang(s.jvm)
				s.knock(3*time.Second, 2*time.Second)
			})
			require.Len(t, lines, 1)
			assert.Regexp(t, stuckLine+`" lock=l calls=\d+ owner=\S+ heldAtLeast=1m0s next=`, lines[0])
		})
	}
}

func TestStuckReaderIsNamedAmongYoungerReaders(t *testing.T) {
	t.Parallel()
	read := func(c *redlatch.Client, name string) redlatch.Locker { return rwlock.New(c, name).Read() }
	lines := play(t, read, time.Minute, func(s *scene) {
		s.hang(s.pod)
		time.Sleep(15 * time.Second)
		for range 5 {
			takeByHand(t, read(s.pod, "l"))
		}
		s.knockAt(rwlock.New(s.peer, "l").Write(), 3*time.Second, 2*time.Second)
	})
	require.Len(t, lines, 1)
	assert.Contains(t, lines[0], "hangInDriver")
}

func TestStuckLockWhoseNameNeedsQuotesIsNotPutIntoACommand(t *testing.T) {
	t.Parallel()
	odd := func(c *redlatch.Client, _ string) redlatch.Locker { return rlock.New(c, "a; $(reboot)") }
	lines := play(t, odd, time.Minute, func(s *scene) {
		s.hang(s.pod)
		s.knock(3*time.Second, 2*time.Second)
	})
	require.Len(t, lines, 1)
	assert.Contains(t, lines[0], `next="redlatch ls --sort held"`)
}

func TestStuckLocksAreReadThreeAtATimeAndAllGetTheirTurn(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := redistest.Start(t)
		relay, log := redistest.NewRelay(t, server), new(fixture.LogBuffer)
		ctx, cancel := context.WithCancel(t.Context())
		s := &scene{ctx: ctx, pod: fixture.Open(t, server.URL())}
		s.peer = fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, log.Option())
		reads := onRecords(relay, redistest.Pass(), "GET")
		for i := range 9 {
			takeByHand(t, rlock.New(s.pod, strconv.Itoa(i)))
			s.knockAt(rlock.New(s.peer, strconv.Itoa(i)), time.Duration(i+1)*time.Second, time.Second)
		}
		time.Sleep(2 * time.Minute)
		assert.EqualValues(t, 9, reads.Load())
		for i := range 9 {
			assert.Equal(t, 1, log.Count(stuckLine+`" lock=`+strconv.Itoa(i)), i)
		}
		cancel()
		s.Wait()
	})
}

func TestHealthyLockOfAnyKindIsNotLoggedAsStuck(t *testing.T) {
	t.Parallel()
	scenes := map[string]func(*scene){
		"leader with a wait limit": func(s *scene) { s.elect(redlatch.WithWait(2 * time.Second)) },
		"leader by hand":           func(s *scene) { s.hang(s.pod); s.hang(s.peer) },
		"job that skips":           func(s *scene) { s.hang(s.pod); s.knock(2*time.Second, 0) },
		"hot lock":                 func(s *scene) { s.churn(s.ctx, 3, 2*time.Second, s.pod, s.peer) },
	}
	for name, kind := range exclusiveKinds(t) {
		for what, begin := range scenes {
			t.Run(name+"/"+what, func(t *testing.T) {
				t.Parallel()
				assert.Empty(t, play(t, kind, 2*time.Minute, begin))
			})
		}
	}
}

func TestHealthyUseOfALongHoldIsNotLoggedAsStuck(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*scene){
		"job that waits a little each minute": func(s *scene) { s.hang(s.pod); s.knock(55*time.Second, 5*time.Second) },
		"callers behind a periodic job": func(s *scene) {
			s.Go(func() { _ = periodic.New(s.pod, "l", periodic.Every(10*time.Second)).Run(s.ctx, s.hangInDriver) })
			time.Sleep(11 * time.Second)
			s.knock(3*time.Second, 2*time.Second)
		},
		"one Java thread takes the lock again and again": func(s *scene) {
			s.churn(redlatch.WithThreadID(s.ctx, 71), 1, 4*time.Second, s.jvm)
			s.knock(2*time.Second, time.Second)
		},
		"a context only for the wait": func(s *scene) {
			ctx, cancel := context.WithCancel(s.ctx)
			hold := fixture.TakeAs(t, ctx, rlock.New(s.pod, "l"))
			cancel()
			<-hold.Context().Done()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			assert.Empty(t, play(t, plainLock, 4*time.Minute, begin))
		})
	}
}

func sendReport(ctx context.Context) error { return debitAccount(ctx) }

func buildPrice(ctx context.Context) (int, error) { return 0, debitAccount(ctx) }

func TestRecordNamesTheFunctionOfAJobAndOfABuild(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, client := fixture.StartServer(t)
		prices := flight.NewGroup[int](client, "price:", time.Hour)
		missing := func(context.Context) (int, bool, error) { return 0, false, nil }
		var all sync.WaitGroup
		all.Go(func() { _ = periodic.New(client, "job", periodic.Every(time.Second)).Run(t.Context(), sendReport) })
		all.Go(func() { _, _ = prices.Do(t.Context(), "1", missing, buildPrice) })
		time.Sleep(2 * recorded)
		assert.Contains(t, holderOf(t, rlock.New(client, "job")).Code, ".sendReport (stuck_test.go:")
		assert.Contains(t, holderOf(t, rlock.New(client, "price:1")).Code, ".buildPrice (stuck_test.go:")
		require.NoError(t, client.Close())
		all.Wait()
	})
}
