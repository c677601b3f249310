package locktest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	// patience is short enough to tell a wake-up from the TTL of a lock, which is 30 s unless a
	// promise says otherwise.
	patience = fixture.Patience
	// slack is by how much a wait may be longer than asked, on the virtual clock.
	slack = 500 * time.Millisecond
	// recordRound is the time between two rounds in which a client writes and deletes records.
	recordRound = 5 * time.Second
)

// lockName is the name of the lock of most promises: each has a deployment of its own.
const lockName = "order:1001"

// suite is the test of one promise.
type suite struct {
	*fixture.Fixture
	*require.Assertions
	wiring     Wiring
	deployment *Deployment
}

func newSuite(t *testing.T, w Wiring) *suite {
	t.Helper()
	return &suite{Fixture: &fixture.Fixture{T: t}, Assertions: require.New(t), wiring: w, deployment: w.Topology.Start(t)}
}

// process opens the clients of one more process; they are closed with the test.
func (s *suite) process(changes ...func(*config.Config)) *Process {
	s.Helper()
	return s.observed(nil, changes...)
}

// observed is process with an observer.
func (s *suite) observed(o redlatch.Observer, changes ...func(*config.Config)) *Process {
	s.Helper()
	return s.open(redlatch.WithObserver(o), changes)
}

// open is process with an option of its clients.
func (s *suite) open(option redlatch.Option, changes []func(*config.Config)) *Process {
	s.Helper()
	p := new(Process)
	if !s.wiring.Topology.virtual {
		changes = append([]func(*config.Config){fixture.Patient}, changes...)
	}
	open := s.deployment.Open
	if open == nil {
		open = fixture.Client
	}
	for _, servers := range s.deployment.Servers {
		p.Clients = append(p.Clients, open(s.T, config.Config{Servers: servers}, changes, option))
	}
	var cfg config.Config
	for _, change := range changes {
		change(&cfg)
	}
	// Without this wait, most promises would see a multi-lock only take its members in turn.
	if s.wiring.Name == MultiAll.Name && s.wiring.Topology.virtual && !cfg.LazyOpen {
		fixture.AwaitColocation(s.T, p.Client())
	}
	return p
}

// unrenewed keeps renewals out of a count of commands, however long the counting takes.
func unrenewed(c *config.Config) { c.LockWatchdogTimeout = time.Hour }

// lock is the lock under test, rival what excludes it.
func (s *suite) lock(p *Process) redlatch.Locker  { return s.wiring.New(p, lockName) }
func (s *suite) rival(p *Process) redlatch.Locker { return s.wiring.Rival(p, lockName) }

// handle is the lock under test with its queries.
func (s *suite) handle(p *Process) Handle {
	s.Helper()
	h, ok := s.lock(p).(Handle)
	s.True(ok, "the lock has no queries; mark its wiring as Composed if that is meant")
	return h
}

// acquire is a method of a lock, acquires are both.
type acquire = func(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error)

func acquires(l redlatch.Locker) []acquire { return []acquire{l.Lock, l.TryLock} }

// nothingLeft waits until nothing of any lock is in Redis.
func (s *suite) nothingLeft() {
	s.Helper()
	s.onlyLeft(s.wiring.Stays)
}

// nothingLeftButForced is nothingLeft after a release by force.
func (s *suite) nothingLeftButForced() {
	s.Helper()
	s.onlyLeft(func(key string) bool { return s.wiring.Stays(key) || s.wiring.Forced(key) })
}

// onlyLeft waits until only keys that may stay are in Redis. Request keys with a TTL may: a call on
// a busy machine gives up requests that the server has not answered yet. No record may.
func (s *suite) onlyLeft(may func(key string) bool) {
	s.Helper()
	var left []string
	s.Until(func() bool {
		left = s.keys()
		for _, master := range s.deployment.masters {
			left = append(left, fixture.Leftovers(master.Snapshot(s.T))...)
		}
		left = slices.DeleteFunc(distinct(left), func(key string) bool { return may(key) && !isRecord(key) })
		return len(left) == 0
	}, "keys stay behind: %q", &left)
}

// records returns the keys of the holders' records.
func (s *suite) records() []string {
	s.Helper()
	return slices.DeleteFunc(s.deployment.Keys(s.T), func(key string) bool { return !isRecord(key) })
}

func isRecord(key string) bool { return redistest.Entry{Key: key}.IsRecord() }

// inTime checks an upper bound on a time. On the real clock there is none.
func (s *suite) inTime(took, limit time.Duration, words ...any) {
	s.Helper()
	if s.wiring.Topology.virtual {
		s.Less(took, limit, words...)
	}
}

// rounds is how often to try what goes wrong only now and then.
func (s *suite) rounds(n int) int {
	switch {
	case s.wiring.Topology.frugal():
		return n / 4
	case !full:
		return n / 2
	}
	return n
}

// sends runs f and returns how many commands clients sent to Redis meanwhile, each by its name. The
// promise must be made by counted topologies only, and nothing else must go on.
func (s *suite) sends(f func()) map[string]int64 {
	s.Helper()
	s.deployment.ResetCommands(s.T)
	f()
	return s.deployment.Commands(s.T)
}

// sendsNothing checks that f sends nothing, where that can be seen. On the real clock or with
// replicas, a client can connect or probe at any moment, so only scripts count there.
func (s *suite) sendsNothing(f func()) {
	s.Helper()
	switch {
	case !s.wiring.Topology.Counts:
		f()
	case redistest.OnVirtualClock() && !s.wiring.Topology.Replicates:
		time.Sleep(time.Second) // lets the work of earlier calls end
		synctest.Wait()
		sent := s.sends(func() {
			f()
			time.Sleep(100 * time.Millisecond) // f may have started a goroutine
		})
		delete(sent, "ping")   // of an idle connection
		if sent["info"] == 1 { // Single looks for replicas every 5 s
			delete(sent, "info")
		}
		s.Empty(sent, "commands were sent")
	default:
		sent := s.sends(f)
		s.Zero(sent["evalsha"]+sent["eval"], "a script was sent")
	}
}

// keys are those that exist, without what only tells requests apart.
func (s *suite) keys() []string {
	s.Helper()
	return fixture.Locks(s.deployment.Keys(s.T))
}

// renewedFor waits for renewals for a time in which the locks would have ended without them.
func (s *suite) renewedFor(seen fixture.Events, d time.Duration) {
	s.Helper()
	fixture.AwaitRenewals(s.T, seen, d)
}

// finishes waits for goroutines that do a lot of work. Since they all compete for the same lock, a
// machine that is busy with other tests slows each of their steps.
func (s *suite) finishes(wg *sync.WaitGroup, what string) {
	s.Helper()
	ended := make(chan struct{})
	go func() {
		wg.Wait()
		close(ended)
	}()
	fixture.WithinLimit(s.T, 8*patience, ended, what)
}
