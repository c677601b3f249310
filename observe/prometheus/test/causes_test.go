//go:build extras

package alerts_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// Each cause must fire its alert, and may fire others. Healthy use must fire none.
const (
	slow    = "ServerSlow"
	hot     = "HotLock"
	stuck   = "NoneAcquired"
	outage  = "Unavailable"
	healthy = ""
)

// A use is a kind of lock, and the way in which its calls give up.
const (
	someUses = "plain/deadline transfer/WithWait "
	allUses  = someUses + "plain/WithWait transfer/deadline permit/deadline permit/WithWait "
	// Waiters of these kinds get no message when other processes release the lock.
	deafUses = "fair/deadline fair/WithWait spin/WithWait "
)

var situations = []struct {
	name  string
	alert string
	uses  string
	setUp func(*service)
}{
	{"overloaded server", slow, allUses + "plain/TryLock plain/never", overload},
	{"overloaded larger server", slow, "atomic/deadline", flood},
	{"overloaded server with ShedNever", slow, someUses, func(s *service) { flood(s); shedNever(s) }},
	{"limit that Redis does not report", slow, someUses, func(s *service) { flood(s); s.relay.HideLimit() }},
	{"slow route", slow, someUses, slowRoute},
	{"slow route to one lock", slow, someUses, func(s *service) { slowRoute(s); s.name = "shop" }},

	{"hot lock", hot, allUses + "atomic/deadline", crowd},
	{"hot lock with ShedNever", hot, someUses + "permit/deadline", func(s *service) { crowd(s); shedNever(s) }},
	{"hot lock at a distant server", hot, "plain/deadline", func(s *service) { crowd(s); s.relay.RoundTrip(60 * ms) }},
	{"hot lock with holds longer than waits", hot, "plain/WithWait", func(s *service) { crowd(s); s.work = 3 * time.Second }},
	{"hot lock among other processes", hot, someUses + deafUses + "permit/deadline", fleet},

	{"stuck lock", stuck, allUses + deafUses + "atomic/deadline plain/cancel", jam},
	{"stuck lock with ShedNever", stuck, "plain/deadline", func(s *service) { jam(s); shedNever(s) }},
	{"stuck lock at a distant server", stuck, "transfer/WithWait", func(s *service) { jam(s); s.relay.RoundTrip(60 * ms) }},

	{"frozen server", outage, allUses + "atomic/deadline plain/never", freeze},
	{"frozen server with ShedNever", outage, "plain/deadline", func(s *service) { freeze(s); shedNever(s) }},
	{"closed port", outage, "transfer/deadline permit/TryLock", func(s *service) { s.after(time.Second, s.relay.Down) }},
	{"full server", outage, someUses, func(s *service) { s.after(time.Second, func() { refuse(s) }) }},

	{"TryLock that usually loses", healthy, "plain/TryLock transfer/TryLock permit/TryLock", crowd},
	{"callers that cancel", healthy, "plain/cancel transfer/cancel permit/cancel", crowd},
	{"peak at the server", healthy, someUses, func(s *service) { s.relay.LimitScripts(40); peak(s) }},
	{"peak at one lock", healthy, someUses, func(s *service) { s.name = "shop"; s.work = 100 * ms; peak(s) }},
	{"planned failover", healthy, someUses + "permit/TryLock", failOver},
	{"requests always in flight", healthy, "plain/deadline", func(s *service) { s.relay.RoundTrip(250 * ms); s.perSecond.Store(25) }},
	{"job with one attempt", healthy, "periodic", scheduledJob(1)},
	{"job with three attempts", healthy, "periodic", scheduledJob(3)},
	{"cache that is rebuilt", healthy, "flight", cache},
}

func shedNever(s *service) { s.cfg.LoadShedding = config.ShedNever }

func overload(s *service) {
	s.relay.LimitScripts(10)
	s.perSecond.Store(12)
	s.patience = 2 * time.Second
}

// flood is an overload for clients that leave much to clean up. With the limit of overload, one
// round of that would take longer than the recording.
func flood(s *service) {
	s.relay.LimitScripts(30)
	s.perSecond.Store(24)
	s.patience = 2 * time.Second
}

func slowRoute(s *service) { s.after(time.Second, func() { s.relay.RoundTrip(1200 * ms) }) }

func crowd(s *service) {
	s.name = "shop"
	s.work = 300 * ms
	s.perSecond.Store(8)
}

// fleet lets other processes queue for longer than the service waits.
func fleet(s *service) {
	s.name = "shop"
	s.work = 400 * ms
	for range 8 {
		l := s.lock(fixture.Client(s.t, s.cfg, nil), s.name)
		s.running.Go(func() {
			for s.life.Err() == nil {
				_ = redlatch.Run(s.life, l, s.doWork) // only the service's own calls are judged
			}
		})
	}
}

func jam(s *service) {
	s.name = "shop"
	fixture.Take(s.t, s.lock(fixture.Client(s.t, s.cfg, nil), s.name))
}

func freeze(s *service) {
	s.after(time.Second, func() {
		s.server.Stop(s.t)
		<-s.life.Done()
		s.server.Cont(s.t)
	})
}

func refuse(s *service) {
	s.relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "EVALSHA" {
			return redistest.AnswerError("OOM command not allowed when used memory > 'maxmemory'.")
		}
		return redistest.Pass()
	})
}

func peak(s *service) {
	s.after(20*time.Second, func() {
		usual := s.perSecond.Swap(100)
		time.Sleep(4 * time.Second)
		s.perSecond.Store(usual)
	})
}

// failOver moves the address some seconds after the promotion, while holds are being renewed.
func failOver(s *service) {
	servers := redistest.StartReplicated(s.t, 1)
	s.serveAt(servers.Master().Server)
	s.cfg.Servers = config.Primary(s.relay.URL())
	if s.limitedBy != "deadline" {
		s.work = 12 * time.Second
	}
	s.after(27*time.Second, func() {
		next := servers.Replicas()[0]
		servers.Promote(s.t, next)
		time.Sleep(5 * time.Second)
		s.relay.LeadTo(next.Addr())
	})
}

// lockOfKind returns the constructor of a kind. In a multi-lock, the given name sorts last.
func lockOfKind(kind string) fixture.MakeLock {
	return func(c *redlatch.Client, name string) redlatch.Locker {
		switch kind {
		case "transfer":
			return multilock.New(fencedlock.New(c, "account:"+rand.Text()), fencedlock.New(c, name))
		case "atomic":
			return multilock.New(rlock.New(c, "account:"+rand.Text()), rlock.New(c, name))
		case "permit":
			return semaphore.NewExpirable(c, name, semaphore.Total(1))
		case "spin":
			return rlock.New(c, name, rlock.Spin(nil))
		default:
			return fixture.EveryKind()[kind](c, name)
		}
	}
}

func TestEachCauseFiresItsAlertAndHealthyUseFiresNone(t *testing.T) {
	t.Parallel()
	alerts := newMonitor(t)
	for _, situation := range situations {
		length := forATrouble
		if situation.alert == healthy {
			length = forAnIncident
		}
		for use := range strings.FieldsSeq(situation.uses) {
			name := situation.name + "/" + use
			check := func(fired []string) {
				if situation.alert == healthy {
					assert.Empty(t, fired, name)
				} else {
					assert.Contains(t, fired, situation.alert, name)
				}
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s, scrapes := runService(t, use, length, situation.setUp)
				alerts.add(scrapes.continued(), check)
				t.Logf("%d of %d calls have failed", s.failed.Load(), s.calls.Load())
				for series, value := range scrapes[len(scrapes)-1] {
					if strings.HasPrefix(series, "redlatch_calls_total") {
						t.Log(series, value)
					}
				}
				if situation.alert == hot {
					assert.Regexp(t, `a lock is overloaded.* lock=shop`, s.log.String())
				} else if situation.alert != healthy {
					assert.Zero(t, s.log.Count("a lock is overloaded"))
				}
			})
		}
	}
}

func TestLoadSheddingShowsInTheMetrics(t *testing.T) {
	t.Parallel()
	for event, setUp := range map[string]func(*service){"held back": overload, "shed": crowd, "cut off": crowd} {
		s, scrapes := runService(t, "plain/deadline", forATrouble, setUp)
		count := scrapes[len(scrapes)-1][`redlatch_events_total{event="`+event+`"}`]
		assert.Positive(t, count, event)
		assert.LessOrEqual(t, int64(count), s.calls.Load(), event)
	}
}

func runService(t *testing.T, use string, length int, setUp func(*service)) (s *service, scrapes recording) {
	t.Helper()
	kind, limitedBy, _ := strings.Cut(use, "/")
	fixture.Virtual(t, func(t *testing.T) {
		life, stop := context.WithCancel(t.Context())
		s = &service{t: t, life: life, lock: lockOfKind(kind), limitedBy: limitedBy, patience: time.Second, work: 10 * ms}
		defer s.running.Wait()
		defer stop()
		s.perSecond.Store(3)
		s.serveAt(redistest.Start(t))
		setUp(s)
		scrapes = s.record(length)
	})
	return s, scrapes
}
