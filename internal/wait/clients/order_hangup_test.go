package clients_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// A handler's context is cancelled when its remote caller hangs up. These tests are about a lock
// that such calls want too often, and about the callers that the remedy must not harm.

const (
	handlerWork = 50 * msec // so a lock serves up to 20 calls a second
	hotWarning  = "a lock is overloaded"
)

// handler is a call that begins at that time, and whose caller hangs up after stay.
func handler(at, stay time.Duration) arrival {
	return arrival{at: at, patience: patience{cancel: stay}, work: handlerWork}
}

// hurried is a timetable of handlers whose callers hang up after a second.
func hurried(rate float64, end time.Duration) []*arrival {
	return atRandom(handler(msec, time.Second), rate, end)
}

func nearRedis(t *testing.T, name string, test func(s *stage)) {
	t.Helper()
	onStage(t, name, func(s *stage) {
		s.server.Delay(msec)
		test(s)
	})
}

// logging opens a further client, and returns a function that closes the client and reads its log.
func (s *stage) logging(shedding config.LoadShedding) (client *redlatch.Client, readLog func() string) {
	var log fixture.LogBuffer
	client = s.server.Open(config.Config{LoadShedding: shedding}, log.Option())
	return client, func() string {
		require.NoError(s, client.Close())
		return log.String()
	}
}

func (s *stage) requireInOrder(served []*arrival) {
	s.Helper()
	require.NotEmpty(s, served)
	require.True(s, slices.IsSortedFunc(served, func(a, b *arrival) int { return cmp.Compare(a.at, b.at) }), "the order")
}

func (s *stage) requireFinished(percent float64, calls []*arrival) {
	s.Helper()
	s.Logf("%.1f %% finish", percentWith(nil, calls))
	require.GreaterOrEqual(s, percentWith(nil, calls), percent)
}

// The lock can serve a fifth of the calls, in each of three peaks.
func TestHotLockServesCallersThatHangUp(t *testing.T) {
	for kind, lock := range size.Sample(queueingKinds) {
		nearRedis(t, kind, func(s *stage) {
			client, readLog := s.logging(config.ShedAuto)
			least := 16.0
			if kind == "multi" { // Its random pauses make the share vary between 14 and 19 %.
				least = 11
			}
			for _, at := range size.SampleOf([]time.Duration{time.Second, 10 * time.Second, 20 * time.Second}) {
				calls := atRandom(handler(at, time.Second), 100, at+6*time.Second)
				s.serve(lock(client), calls...)
				s.requireFinished(least, calls[len(calls)/3:])
			}
			require.Regexp(s, hotWarning+".*WithWait.* lock="+fixture.LockName, readLog())
		})
	}
}

func TestPatientCallersFinishBesideCallersThatHangUp(t *testing.T) {
	for _, p := range size.SampleOf([]patience{
		{cancel: 1250 * msec},
		{cancel: 1500 * msec},
		{cancel: 2 * time.Second},
		{cancel: 5 * time.Second},
		{deadline: 1250 * msec},
		{wait: 1200 * msec},
	}) {
		for _, rate := range size.Sampled([]float64{40, 100}, []float64{40}) {
			nearRedis(t, fmt.Sprint(p.wait, ",", p.deadline, ",", p.cancel, "/", rate), func(s *stage) {
				patient := atRandom(arrival{at: 3 * time.Second, patience: p, work: handlerWork}, 3, 15*time.Second)
				s.serve(plainLock(s.client), append(hurried(rate, 17*time.Second), patient...)...)
				s.requireFinished(95, patient)
			})
		}
	}
	// A batch job has a signal's context, and so looks like a caller that will hang up.
	nearRedis(t, "a batch job among long holds", func(s *stage) {
		crowd := atRandom(arrival{at: msec, patience: patience{cancel: time.Second}, work: 200 * msec}, 60, 20*time.Second)
		batch := atRandom(handler(3*time.Second, 2200*msec), 3, 17*time.Second)
		s.serve(plainLock(s.client), append(crowd, batch...)...)
		s.requireFinished(100, batch)
	})
	nearRedis(t, "another client", func(s *stage) {
		s.at(0, func() { s.serve(plainLock(s.client), hurried(60, 17*time.Second)...) })
		others := atRandom(arrival{at: 3 * time.Second, patience: patience{wait: 300 * msec}, work: 20 * msec}, 5, 15*time.Second)
		s.serve(plainLock(s.other), others...)
		s.requireFinished(95, others)
	})
}

// requireNotPassed runs jobs beside a crowd that hangs up. No later call may overtake a job.
func (s *stage) requireNotPassed(p patience, contextOf func(context.Context) context.Context) {
	s.Helper()
	jobs := steadily(700*msec, 7*time.Second, p)
	crowd := make(chan []*arrival, 1)
	s.at(0, func() { crowd <- s.serve(plainLock(s.client), hurried(100, 8*time.Second)...) })
	s.play(jobs, func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
		return redlatch.Run(contextOf(ctx), plainLock(s.client), func(context.Context) error {
			c.got = time.Since(s.began)
			return nil
		}, opts...)
	})
	served := <-crowd
	s.requireFinished(100, jobs)
	for _, c := range served {
		passed := slices.ContainsFunc(jobs, func(job *arrival) bool { return job.at < c.at && job.got > c.got })
		require.False(s, passed, "by the call at %v", c.at)
	}
}

func TestWaiterThatCannotBeCancelledKeepsItsPlace(t *testing.T) {
	nearRedis(t, "plain", func(s *stage) { s.requireNotPassed(patience{}, context.WithoutCancel) })
}

// The other callers hang up after a second. A waiter whose limit is under twice that time could
// time out if later calls went first.
func TestWaiterWithANearLimitKeepsItsPlaceAmongHangUps(t *testing.T) {
	for name, p := range map[string]patience{"a wait limit": {wait: 1900 * msec}, "a deadline": {deadline: 1900 * msec}} {
		nearRedis(t, name, func(s *stage) {
			s.requireNotPassed(p, func(ctx context.Context) context.Context { return ctx })
		})
	}
}

// A multi-lock's members wait anew in each round. Real rounds have random pauses, so this test
// plays the multi-lock.
func TestRoundsOfOneMultiLockArePutBackOnlyOnce(t *testing.T) {
	nearRedis(t, "plain", func(s *stage) {
		crowd := make(chan []*arrival, 1)
		s.at(0, func() { crowd <- s.serve(plainLock(s.client), hurried(100, 10*time.Second)...) })
		time.Sleep(3 * time.Second)
		multiLock := &wait.Contention{Context: s.Context()}
		rounds := make([]arrival, 4)
		for i := range rounds {
			rounds[i].at = time.Since(s.began)
			require.NoError(s, redlatch.Run(multiLock, plainLock(s.client), func(context.Context) error {
				rounds[i].got = time.Since(s.began)
				return nil
			}))
		}
		served := <-crowd
		passed := slices.DeleteFunc(rounds, func(round arrival) bool {
			return !slices.ContainsFunc(served, func(c *arrival) bool { return c.at > round.at && c.got < round.got })
		})
		require.Len(s, passed, 1)
	})
}

func TestReentriesAndReadersGetThroughWritersThatHangUp(t *testing.T) {
	nearRedis(t, "write", func(s *stage) {
		write := queueingKinds["write"](s.client)
		s.at(0, func() { s.serve(write, hurried(60, 12*time.Second)...) })
		for time.Since(s.began) < 10*time.Second {
			require.NoError(s, redlatch.Run(s.Context(), readLock(s.client), noWork, redlatch.WithWait(300*msec)))
			require.NoError(s, redlatch.Run(s.Context(), write, func(ctx context.Context) error {
				return redlatch.Run(ctx, write, noWork, redlatch.WithWait(10*msec))
			}, redlatch.WithWait(3*time.Second)))
		}
	})
}

// As with an errgroup, a holder and many waiters are cancelled at one moment, again and again. That
// looks like hang-ups, so the calls that wait just then can be put back. No other call is.
func TestCancelledGroupsFailNoOtherCall(t *testing.T) {
	const period, cancelled, end = 2 * time.Second, 620 * msec, 20 * time.Second
	nearRedis(t, "plain", func(s *stage) {
		var groups []*arrival
		for at := period; at < end; at += period {
			for i := range 30 {
				later := time.Duration(i) * time.Microsecond
				groups = append(groups, new(handler(at+300*later, cancelled-299*later)))
			}
		}
		client, readLog := s.logging(config.ShedAuto)
		others := atRandom(handler(10*msec, 1200*msec), 12, end)
		served := s.serve(plainLock(client), slices.Concat(others, groups)...)
		s.requireFinished(100, others)
		s.requireInOrder(slices.DeleteFunc(served, func(c *arrival) bool { return c.at%period < cancelled/2+10*msec }))
		require.NotContains(s, readLog(), hotWarning)
	})
}

// An errgroup fails, and is retried at once. Other calls keep the queue from getting empty.
func TestGroupsThatFailInARowAreNoOverload(t *testing.T) {
	const work, cancelled = 10 * msec, 35 * msec
	for kind, permits := range map[string]int{"plain": 1, "permits": 10} {
		nearRedis(t, kind, func(s *stage) {
			client, readLog := s.logging(config.ShedAuto)
			lock := plainLock(client)
			if permits > 1 {
				lock = semaphore.NewExpirable(client, fixture.LockName, semaphore.Total(permits))
			}
			var groups, others []*arrival
			for at := time.Duration(0); at < 3*cancelled; at += cancelled {
				for range 12 * permits {
					groups = append(groups, &arrival{at: at, patience: patience{cancel: cancelled}, work: work})
				}
				for range 2 * permits {
					others = append(others, &arrival{at: at + 20*msec, work: work})
				}
			}
			s.serve(lock, slices.Concat(groups, others)...)
			require.Greater(s, percentWith(context.Canceled, groups), 60.0)
			s.requireFinished(100, others)
			require.NotContains(s, readLog(), hotWarning)
		})
	}
}

func TestCancellationsAtALockThatKeepsUpChangeNothing(t *testing.T) {
	for name, load := range map[string]struct{ finish, mayFail []*arrival }{
		"a burst": {finish: append(atRandom(handler(10*msec, 5*time.Second), 300, 200*msec),
			atRandom(handler(300*msec, 5*time.Second), 14, 15*time.Second)...)},
		"one long hold": {
			[]*arrival{{work: 3 * time.Second}},
			atRandom(arrival{at: 20 * msec, patience: patience{cancel: time.Second}, work: 5 * msec}, 40, 6*time.Second),
		},
	} {
		nearRedis(t, name, func(s *stage) {
			client, readLog := s.logging(config.ShedAuto)
			s.requireInOrder(s.serve(plainLock(client), slices.Concat(load.finish, load.mayFail)...))
			s.requireFinished(100, load.finish)
			require.NotContains(s, readLog(), hotWarning)
		})
	}
}

func TestHangUpsAtRandomTimesHarmNoOtherCall(t *testing.T) {
	for _, rate := range size.Sampled([]float64{2, 6, 12}, []float64{6}) {
		nearRedis(t, fmt.Sprint(rate), func(s *stage) {
			stay, leave := hurried(14, 30*time.Second), atRandom(handler(2*msec, 0), rate, 30*time.Second)
			random := rand.New(rand.NewPCG(1, 2))
			for _, c := range leave {
				c.cancel = msec + time.Duration(random.Int64N(int64(700*msec)))
			}
			s.serve(plainLock(s.client), slices.Concat(stay, leave)...)
			s.requireFinished(99, stay)
		})
	}
}

// The context is only for the wait, so each holder's context is cancelled. The queue keeps growing,
// and now and then a waiter does hang up.
func TestCancellationAfterLockIsNoHangUp(t *testing.T) {
	for kind, lock := range size.Sample(queueingKinds) {
		nearRedis(t, kind, func(s *stage) {
			client, readLog := s.logging(config.ShedAuto)
			calls := steadily(42*msec, 8*time.Second, patience{deadline: 10 * time.Second})
			var leavers []*arrival
			for at := time.Second + msec; at < 7*time.Second; at += 300 * msec {
				leavers = append(leavers, new(handler(at, at/5)))
			}
			s.play(slices.Concat(calls, leavers), func(ctx context.Context, c *arrival, _ ...redlatch.AcquireOption) error {
				waiting, cancel := context.WithCancel(ctx)
				hold, err := lock(client).Lock(waiting)
				cancel()
				if err != nil {
					return err
				}
				c.got = time.Since(s.began)
				time.Sleep(handlerWork)
				return hold.Unlock(s.Context())
			})
			require.Greater(s, percentWith(context.Canceled, leavers), 50.0)
			s.requireFinished(100, calls)
			require.NotContains(s, readLog(), hotWarning)
			if kind != "multi" { // A multi-lock queues anew after each round.
				s.requireInOrder(inOrderOfService(calls))
			}
		})
	}
}

func TestHangUpsKeepAPromisedOrderAndAreLogged(t *testing.T) {
	for name, promised := range map[string]struct {
		lock     func(*redlatch.Client) redlatch.Locker
		shedding config.LoadShedding
	}{"a fair lock": {fairLock, config.ShedAuto}, "ShedNever": {plainLock, config.ShedNever}} {
		onStage(t, name, func(s *stage) {
			client, readLog := s.logging(promised.shedding)
			s.warmUp(promised.lock(client), msec)
			var calls, patient []*arrival
			// The calls are over a round trip apart, so they reach Redis in their order.
			for i := range 250 {
				c := new(handler(time.Duration(i)*23*msec, time.Second+time.Duration(i%3)*20*msec))
				calls = append(calls, c)
				if i%20 == 0 {
					c.cancel = 3 * time.Second
					patient = append(patient, c)
				}
			}
			s.requireInOrder(s.serve(promised.lock(client), calls...))
			s.requireFinished(100, patient)
			require.Regexp(s, hotWarning+".*WithWait", readLog())
		})
	}
}

// A pool's queue never empties. After 5 s of long holds, all calls have just enough time again.
func TestPoolOfWorkersRecoversFromHangUps(t *testing.T) {
	for _, workers := range size.Sampled([]int{6, 9, 16, 40}, []int{9}) {
		nearRedis(t, strconv.Itoa(workers), func(s *stage) {
			var pool sync.WaitGroup
			for i := range workers {
				pool.Go(func() {
					for now := time.Duration(i) * 7 * msec; now < 20*time.Second; now = time.Since(s.began) {
						c := &arrival{at: now, patience: patience{cancel: time.Second}, work: 900*msec/time.Duration(workers) - 3*msec}
						if now < 5*time.Second {
							c.work *= 3
						}
						s.serve(plainLock(s.client), c)
						if now > 14*time.Second {
							assert.NoError(s, c.err, "the call at %v", now)
						}
					}
				})
			}
			pool.Wait()
		})
	}
}

// The call of a RedLock's distant member outlives the call of the RedLock.
func TestHotLockReadsNoContextAfterItsCall(t *testing.T) {
	red := func(s *stage) redlatch.Locker {
		far := redlatchtest.New(s)
		redlatchtest.Hold(s, plainLock(far.Client()))
		defer far.Delay(150 * msec)
		return multilock.NewRed(plainLock(s.client), plainLock(redlatchtest.New(s).Client()), plainLock(far.Client()))
	}
	for kind, newLock := range map[string]func(*stage) redlatch.Locker{
		"plain":      func(s *stage) redlatch.Locker { return plainLock(s.client) },
		"multi":      func(s *stage) redlatch.Locker { return queueingKinds["multi"](s.client) },
		"red":        red,
		"nested red": func(s *stage) redlatch.Locker { return multilock.New(red(s), rlock.New(s.client, "stock")) },
	} {
		nearRedis(t, kind, func(s *stage) {
			lock := newLock(s)
			calls := atRandom(handler(msec, 400*msec), 50, size.Sampled(1500*msec, 600*msec))
			s.play(calls, func(ctx context.Context, c *arrival, _ ...redlatch.AcquireOption) error {
				reused := fixture.NewReused(ctx)
				err := redlatch.Run(reused, lock, func(context.Context) error { return workFor(ctx, c.work) })
				reused.End()
				time.Sleep(5 * time.Second)
				assert.Nil(s, reused.LateRead())
				return err
			})
			require.Positive(s, percentWith(context.Canceled, calls))
		})
	}
}
