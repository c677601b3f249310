package faults_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// These are the promised times from a flush to the end of each hold.
const (
	announcedWithin   = 1500 * time.Millisecond
	unannouncedWithin = 3 * time.Second
)

var (
	longLease      = redlatch.WithLease(time.Hour)
	forbidTracking = redistest.AnswerError("NOPERM User app has no permissions to run the 'client|tracking' command")
)

// flushed is a client with default settings, and a relay that counts its scripts.
type flushed struct {
	*testing.T
	server  *redistest.Server
	relay   *redistest.Relay
	client  *redlatch.Client
	scripts atomic.Int64
	names   int
}

// newFlushed opens a client, whose requests for announcements get the given answer.
func newFlushed(t *testing.T, tracking redistest.Action) *flushed {
	f := &flushed{T: t, server: redistest.Start(t)}
	fixture.LoadScripts(t, &f.server.Endpoint)
	f.relay = redistest.NewRelay(t, f.server)
	isScript := redistest.SendsScript()
	f.relay.OnRequest(func(cmd []string) redistest.Action {
		if asksForFlushes(cmd) {
			return tracking
		}
		if isScript(cmd) {
			f.scripts.Add(1)
		}
		return redistest.Pass()
	})
	f.client = fixture.Client(t, config.Config{Servers: config.Single(f.relay.URL())}, nil)
	// This opens the synchronous connection, so a second request can pass one that is held up.
	fixture.IsFree(t, rlock.New(f.client, "first"))
	time.Sleep(time.Millisecond)
	return f
}

// take takes n locks that nobody has used.
func (f *flushed) take(n int, newLock fixture.MakeLock, opts ...redlatch.AcquireOption) (holds []*redlatch.Hold) {
	for range n {
		f.names++
		holds = append(holds, fixture.Take(f, newLock(f.client, fmt.Sprint("seat:", f.names)), opts...))
		time.Sleep(time.Microsecond)
	}
	return holds
}

// scriptsIn returns how many scripts the client sends during work.
func (f *flushed) scriptsIn(work func()) int {
	before := f.scripts.Load()
	work()
	return int(f.scripts.Load() - before)
}

func (f *flushed) requireEach(holds []*redlatch.Hold, want error) {
	f.Helper()
	for _, hold := range holds {
		require.ErrorIs(f, hold.Err(), want)
	}
}

func newPermit(c *redlatch.Client, name string) redlatch.Locker {
	return semaphore.NewExpirable(c, name, semaphore.Total(1))
}

// eachHolder runs a test for each kind of lock and for permits.
func eachHolder(t *testing.T, test func(t *testing.T, newLock fixture.MakeLock)) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["permit"] = newPermit
	for kind, newLock := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) { test(t, newLock) })
		})
	}
}

func TestFlushOfAnotherDatabaseCostsOneScript(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		f := newFlushed(t, redistest.Pass())
		holds := append(f.take(20, newLock), f.take(20, newLock, longLease)...)
		flushOnce := func() {
			flushAnotherDatabase(f.server)
			time.Sleep(time.Second + time.Millisecond)
		}
		require.LessOrEqual(t, f.scriptsIn(flushOnce), 2, "the first test also checks the oldest hold")
		for range 3 { // no renewal is due yet
			require.Equal(t, 1, f.scriptsIn(flushOnce))
		}
		f.requireEach(holds, nil)
	})
}

func TestHoldsThatFollowAFlushDoNotHideIt(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		f := newFlushed(t, redistest.Pass())
		before := append(f.take(3, newLock), f.take(3, newLock, longLease)...)
		flushAnotherDatabase(f.server) // delays the next test by a second
		time.Sleep(flushNotice)
		f.server.FlushAll(t)
		after := f.take(20, newLock, longLease)
		time.Sleep(announcedWithin)
		f.requireEach(before, redlatch.ErrLost)
		f.requireEach(after, nil)
	})
}

// The hold with the first reply is the witness. Its request has run after the flush, and the other
// request before the flush. That other reply arrives before or after the test.
func TestWitnessClearsNoRequestThatWasSentBeforeItsReply(t *testing.T) {
	t.Parallel()
	for kind, newLock := range map[string]fixture.MakeLock{"lock": fixture.EveryKind()["plain"], "permit": newPermit} {
		for _, replyAfter := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprint(kind, ", ", replyAfter), func(t *testing.T) {
				t.Parallel()
				fixture.Virtual(t, func(t *testing.T) {
					f := newFlushed(t, redistest.Pass())
					flushAnotherDatabase(f.server)
					time.Sleep(flushNotice)
					late := make(chan struct{})
					trap := f.relay.Next(redistest.SendsScript("victim"), redistest.HoldReply(late))
					victim := fixture.Start(t, newLock(f.client, "victim"), longLease)
					trap.AwaitReply(t)
					f.server.FlushAll(t)
					witness := f.take(1, newLock, longLease)
					time.Sleep(replyAfter + time.Millisecond)
					close(late)
					hold := victim.Succeeds()
					time.Sleep(time.Second)
					require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
					f.requireEach(witness, nil)
				})
			})
		}
	}
}

// The witness is unlocked during its read, and its owner takes the lock anew.
func TestWitnessThatEndsDuringItsReadHidesNoFlush(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f := newFlushed(t, redistest.Pass())
		owner, lock := redlatch.WithThreadID(t.Context(), 7), rlock.New(f.client, "witness")
		witness := fixture.TakeAs(t, owner, lock, longLease)
		time.Sleep(time.Millisecond)
		victims := f.take(1, fixture.EveryKind()["plain"], longLease)
		slow := make(chan struct{})
		trap := f.relay.Next(redistest.SendsScript("witness"), redistest.HoldRequest(slow))
		f.server.FlushAll(t)
		trap.AwaitRequest(t)
		require.ErrorIs(t, witness.Unlock(t.Context()), redlatch.ErrLost)
		fixture.TakeAs(t, owner, lock, longLease)
		close(slow)
		time.Sleep(flushNotice)
		f.requireEach(victims, redlatch.ErrLost)
	})
}

// The first witness is read before the second flush, and its reply arrives after that flush. So the
// first test has not covered that flush, and a hold that follows the flush must not clear the
// victim. There are many such holds, because any hold can be the next witness.
func TestFlushDuringTheReadOfAWitnessIsNoticed(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		f := newFlushed(t, redistest.Pass())
		fixture.Take(t, newLock(f.client, "witness"), longLease)
		time.Sleep(time.Millisecond)
		late := make(chan struct{})
		trap := f.relay.Next(redistest.SendsScript("witness"), redistest.HoldReply(late))
		flushAnotherDatabase(f.server)
		trap.AwaitReply(t)
		victim := f.take(1, newLock, longLease)
		f.server.FlushAll(t)
		after := f.take(20, newLock, longLease)
		close(late)
		time.Sleep(announcedWithin)
		f.requireEach(victim, redlatch.ErrLost)
		f.requireEach(after, nil)
	})
}

func TestUnannouncedFlushEndsTheHoldsSoon(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		f := newFlushed(t, forbidTracking)
		for age := time.Duration(0); age < 5*time.Second; age += 700 * time.Millisecond {
			before := append(f.take(2, newLock), f.take(2, newLock, longLease)...)
			time.Sleep(age)
			f.server.FlushAll(t)
			after := f.take(1, newLock, longLease)
			time.Sleep(unannouncedWithin)
			f.requireEach(before, redlatch.ErrLost)
			fixture.Release(t, after...)
		}
	})
}

func TestOnlyOldHoldsWithoutAnnouncementsCostAReadEveryTwoSeconds(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		sleep := func(d time.Duration) func() { return func() { time.Sleep(d) } }
		announced := newFlushed(t, redistest.Pass())
		announced.take(1, newLock, longLease)
		require.Zero(t, announced.scriptsIn(sleep(5*time.Second)))
		f := newFlushed(t, forbidTracking)
		for range 5 {
			short := f.take(2, newLock)
			require.Zero(t, f.scriptsIn(sleep(1900*time.Millisecond)))
			fixture.Release(t, short...)
		}
		holds := f.take(20, newLock, longLease)
		// The holders' records are written by then, and a round of confirmations has just passed.
		time.Sleep(21 * time.Second)
		require.Equal(t, 3, f.scriptsIn(sleep(6*time.Second)))
		f.requireEach(holds, nil)
	})
}

// A proxy sends a script to the server of its first key, and may ignore hash tags. At another
// server the witness would be missing, and each read would have all holds checked.
func TestWitnessIsReadByTheFirstKeyOfItsGrant(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		const firstKey = 3 // after the command, the digest and the number of keys
		f := newFlushed(t, forbidTracking)
		fixture.AwaitColocation(t, f.client)
		grant := f.relay.Next(redistest.SendsScript("seat:"), redistest.Pass())
		f.take(1, newLock, longLease)
		read := f.relay.Next(redistest.SendsScript("seat:"), redistest.Pass())
		require.Equal(t, grant.AwaitRequest(t)[firstKey], read.AwaitRequest(t)[firstKey])
	})
}

func TestFailedReadOfAWitnessIsRepeatedAndChecksNothingElse(t *testing.T) {
	t.Parallel()
	busy := redistest.AnswerError("BUSY Redis is busy running a script")
	for name, c := range map[string]struct {
		tracking, failure redistest.Action
		within            time.Duration
	}{
		"busy":                {redistest.Pass(), busy, announcedWithin},
		"cut":                 {redistest.Pass(), redistest.CutRequest(), announcedWithin},
		"refused":             {redistest.Pass(), redistest.AnswerError("NOPERM No permissions to access a key"), announcedWithin},
		"busy, not announced": {forbidTracking, busy, unannouncedWithin},
		"cut, not announced":  {forbidTracking, redistest.CutRequest(), unannouncedWithin},
	} {
		for kind, newLock := range map[string]fixture.MakeLock{"lock": fixture.EveryKind()["plain"], "permit": newPermit} {
			t.Run(name+", "+kind, func(t *testing.T) {
				t.Parallel()
				fixture.Virtual(t, func(t *testing.T) {
					f := newFlushed(t, c.tracking)
					holds := f.take(20, newLock, longLease)
					f.relay.Next(redistest.SendsScript(), busy)
					require.LessOrEqual(t, f.scriptsIn(func() {
						flushAnotherDatabase(f.server)
						time.Sleep(2500 * time.Millisecond)
					}), 3, "two reads, and the check of the oldest hold")

					trap := f.relay.Next(redistest.SendsScript(), c.failure)
					f.server.FlushAll(t)
					time.Sleep(c.within)
					trap.AwaitRequest(t)
					f.requireEach(holds, redlatch.ErrLost)
				})
			})
		}
	}
}

// After a passing error the client asks again. After any other failure it polls.
func TestFlushIsNoticedAfterTheFirstRequestForAnnouncementsHasFailed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failure redistest.Action
		later   time.Duration // how soon the holders learn of a later flush
	}{
		"busy": {redistest.AnswerError("BUSY Redis is busy running a script"), flushNotice},
		"cut":  {redistest.CutRequest(), unannouncedWithin},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				server := redistest.Start(t)
				relay := redistest.NewRelay(t, server)
				trap := relay.Next(asksForFlushes, c.failure)
				client := fixture.Open(t, relay.URL())
				trap.AwaitRequest(t)
				for _, within := range []time.Duration{unannouncedWithin, c.later} {
					hold := fixture.Take(t, rlock.New(client, "order"), longLease)
					time.Sleep(200 * time.Millisecond)
					server.FlushAll(t)
					time.Sleep(within)
					require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
				}
			})
		})
	}
}

// The client asks again a second later, so nobody announces this flush.
func TestFlushIsNoticedWhileABusyServerPutsOffItsAnnouncements(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		f := newFlushed(t, redistest.Pass())
		answerTracking(f.relay, redistest.AnswerError("BUSY Redis is busy running a script"))
		f.relay.Cut()
		time.Sleep(500 * time.Millisecond)
		holds := f.take(1, fixture.EveryKind()["plain"], longLease)
		f.server.FlushAll(t)
		answerTracking(f.relay, redistest.Pass())
		time.Sleep(announcedWithin)
		f.requireEach(holds, redlatch.ErrLost)
	})
}

func TestRealServerThatAnnouncesNoFlushEndsTheHoldsToo(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	holds := holdsOfEachKind(t, fixture.Open(t, server.URL()+"?protocol=2", fixture.Watchdog(time.Hour)), "")
	server.Do(t, "FLUSHDB")
	for _, hold := range holds {
		fixture.RequireLost(t, hold, redlatch.ErrLost)
	}
}
