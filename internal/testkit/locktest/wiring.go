package locktest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// Make makes a lock of the given name for a process.
type Make func(p *Process, name string) redlatch.Locker

// Wiring is a kind of lock on a topology.
type Wiring struct {
	Name     string
	Topology Topology // Run sets it
	// New makes the lock under test.
	New Make
	// Rival makes what keeps the lock under test out, and is kept out by it and by itself. Nil: the
	// same as New.
	Rival Make
	Traits
}

// Traits is what is particular about a kind. The zero value is a plain lock that polls and is
// shared by nobody.
type Traits struct {
	// Shared: several owners hold the lock under test at the same time, as readers do.
	Shared bool
	// NonReentrant: an owner that holds it gets redlatch.ErrReentry when it asks again.
	NonReentrant bool
	// Keeps: the lock can be kept after its release.
	Keeps bool
	// Listens: waiters are woken by messages. Otherwise they ask again by themselves, within
	// milliseconds.
	Listens bool
	// NoLinger: a subscription ends with the waiting, because others take a listener for a waiter.
	NoLinger bool
	// Together: all waiters of a process ask Redis, because many can enter or because Redis keeps
	// their order. Otherwise only the first does, and the others cost nothing.
	Together bool
	// Unordered: nobody keeps the order of those who wait, neither the process nor Redis, and all
	// of them ask.
	Unordered bool
	// HandsOff: a release can give the lock straight to the next waiter of its process.
	HandsOff bool
	// Messages is how many a release that frees the lock publishes; 0: one.
	Messages int
	// OnlyLengthens: an extension to less time than is left frees the lock no sooner.
	OnlyLengthens bool
	// Composed: the lock is made of others, such as a multi-lock, and a Handle's queries are not
	// there.
	Composed bool
	// Permits: it is a semaphore with one permit. It makes the promises about a hold, but none about
	// owners or the keys of a lock.
	Permits bool
	// Called is what the lock says its name is. Nil: the name that it was made with.
	Called func(name string) string
	// Key names one key of the lock, for a lock name that the name mapper has been through. Nil:
	// the name itself.
	Key func(name string) string
	// Vital names the keys which, all of another type, keep the lock from working. Nil: Key alone.
	Vital func(name string) []string
	// Stays tells of a key that is meant to stay when nobody holds the lock any more. Nil: none is.
	Stays func(key string) bool
	// Forced tells of a key that a release by force leaves to its TTL. Nil: none is.
	Forced func(key string) bool
}

// Topology is a kind of Redis.
type Topology struct {
	Name string
	// Start runs one for the length of a test.
	Start func(t testing.TB) *Deployment
	// Counts: Deployment.Commands is there.
	Counts bool
	// Replicates: an acquisition that reached the server is followed by one WAIT, and now and then
	// preceded by an INFO that counts replicas. Otherwise there is neither.
	Replicates bool
	// Slots: all keys of a lock must lie in one slot.
	Slots bool
	// Slow: a script takes milliseconds, so that promises that need many of them make do with
	// fewer, and leave more time to those they wait for.
	Slow bool
	// Lent: who has it keeps others waiting, so that promises that need much make do with less.
	Lent bool

	virtual bool // it is in memory, on the virtual clock
}

func (t Topology) frugal() bool { return t.Slow || t.Lent }

// Deployment is a running Redis, and what a test can do with it beside locking.
type Deployment struct {
	// Servers has one entry for each client that a process opens. Only a lock that spans independent
	// servers needs more than one entry.
	Servers []config.Servers
	// Open opens a client. Nil: fixture.Client.
	Open func(t testing.TB, cfg config.Config, changes []func(*config.Config), opts ...redlatch.Option) *redlatch.Client
	// Keys are all keys that exist.
	Keys func(t testing.TB) []string
	// Channels are all channels that somebody listens to.
	Channels func(t testing.TB) []string
	// Do sends a command to where the key of a lock is.
	Do func(t testing.TB, args ...string)
	// Commands is how often clients sent each command since ResetCommands, those that scripts run
	// included, by lower-case name. Both are nil where nobody counts.
	Commands      func(t testing.TB) map[string]int64
	ResetCommands func(t testing.TB)

	masters []*redistest.Endpoint // none if the servers have no address

	server *redistest.Server // these two are there for the promises about outages
	relay  *redistest.Relay
}

// Handle is what every lock that is not composed has beside redlatch.Locker.
type Handle interface {
	redlatch.Locker
	IsLocked(ctx context.Context) (bool, error)
	HoldCount(ctx context.Context, o redlatch.Owner) (int, error)
	RemainingTTL(ctx context.Context) (time.Duration, error)
	ForceUnlock(ctx context.Context) (bool, error)
	Inspect(ctx context.Context) (redlatch.Inspection, error)
}

// Process is one process in miniature: a client of each server.
type Process struct {
	Clients []*redlatch.Client
}

// Client is the first client, the only one unless there are several servers.
func (p *Process) Client() *redlatch.Client { return p.Clients[0] }

// Close closes all clients.
func (p *Process) Close() {
	for _, c := range p.Clients {
		_ = c.Close() // never fails
	}
}

// promise is one part of the contract.
type promise struct {
	name string
	// of says whether a wiring makes this promise; nil: all do.
	of   func(w Wiring) bool
	test func(s *suite)
}

// Run puts a wiring to the test on each of the topologies, and with the build tag "contract" on all
// that there are: one subtest for each promise, all in parallel, each on a deployment of its own.
func Run(t *testing.T, w Wiring, on ...Topology) {
	t.Helper()
	if full {
		on = []Topology{RedisServer, Managed, ManagedReading, Cluster, Sentinel, MasterSlave, Replicated, SingleWithReplica}
	}
	t.Run(w.Name, func(t *testing.T) {
		t.Parallel()
		t.Run(relayed.Name, func(t *testing.T) {
			t.Parallel()
			w := w
			w.Topology = relayed
			run(t, w, slices.Concat(answerPromises(), reconnectPromises))
		})
		for _, topology := range append(inMemory(), on...) {
			t.Run(topology.Name, func(t *testing.T) {
				t.Parallel()
				w := w
				w.Topology = topology
				promises := contract(w)
				if topology.virtual {
					promises = size.Sampled(promises, shareOf(w, promises))
				}
				run(t, w, promises)
			})
		}
	})
}

// shareOf divides the promises between the two topologies in memory, and returns the share of the
// wiring's topology. So each promise of each wiring still runs once.
func shareOf(w Wiring, promises []promise) (share []promise) {
	both := inMemory()
	for i, p := range promises {
		chosen := both[(i+len(w.Name))%len(both)] // the wirings don't all choose alike
		if chosen.Name == w.Topology.Name {
			share = append(share, p)
		} else if p.of != nil { // it stays if the chosen topology does not make it
			share = append(share, promise{p.name, func(w Wiring) bool {
				there := w
				there.Topology = chosen
				return p.of(w) && !p.of(there)
			}, p.test})
		}
	}
	return share
}

// RunOn is for a topology that only its caller knows. It runs these wirings there, or all if there
// are none, and with the build tag "contract".
func RunOn(t *testing.T, on Topology, wirings ...Wiring) {
	t.Helper()
	if full || len(wirings) == 0 {
		wirings = append(Wirings(), Permit)
	}
	for _, w := range wirings {
		w.Topology = on
		t.Run(w.Name, func(t *testing.T) {
			t.Parallel()
			run(t, w, contract(w))
		})
	}
}

func run(t *testing.T, w Wiring, promises []promise) {
	t.Helper()
	if w.Rival == nil {
		w.Rival = w.New
	}
	if w.Key == nil {
		w.Key = func(name string) string { return name }
	}
	if w.Vital == nil {
		w.Vital = func(name string) []string { return []string{w.Key(name)} }
	}
	if w.Called == nil {
		w.Called = func(name string) string { return name }
	}
	if w.Stays == nil {
		w.Stays = func(string) bool { return false }
	}
	if w.Forced == nil {
		w.Forced = func(string) bool { return false }
	}
	for _, p := range promises {
		if p.of != nil && !p.of(w) {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			test := func(t *testing.T) { p.test(newSuite(t, w)) }
			if w.Topology.virtual {
				fixture.Virtual(t, test)
			} else {
				test(t)
			}
		})
	}
}

// contract is the promises for a wiring. A timed one bounds a time, or needs a lease or a wait
// that must not end too early, so real servers get it with the build tag "contract" only.
func contract(w Wiring) []promise {
	timed := slices.Concat(
		timedClosePromises, timedContextPromises, timedDoPromises, timedExtendPromises, timedForcePromises,
		timedHandOffPromises, timedQueuePromises, timedUnlockPromises, timedWaitPromises, timedReentryPromises, timedLeasePromises,
	)
	untimed := slices.Concat(
		exclusionPromises, reentryPromises, unlockPromises, waitPromises, queuePromises, leasePromises, extendPromises,
		forcePromises, queryPromises, doPromises, closePromises, contextPromises, inputPromises, namePromises, handOffPromises, kindPromises,
		keepPromises, refusalPromises,
	)
	// These run on both clocks, because only the virtual clock makes their counts of commands exact.
	counting := []promise{uncontendedPair, secondUnlock, badExtension}
	if w.Permits {
		timed = slices.Concat(timedClosePromises, timedContextPromises, timedDoPromises, timedExtendPromises, timedUnlockPromises, timedLeasePromises)
		untimed = slices.Concat(unlockPromises, leasePromises, extendPromises, doPromises, closePromises, contextPromises)
	} else {
		counting = slices.Concat(counting, refusalPromises, []promise{doneContext})
	}
	switch {
	case w.Topology.virtual:
		return slices.Concat(timed, endedPromises, habitPromises, maxHoldPromises, counting, []promise{localHandOff})
	case full:
		return slices.Concat(untimed, timed)
	default:
		return untimed
	}
}

// Which wirings make a promise.

func exclusive(w Wiring) bool    { return !w.Shared }
func reentrant(w Wiring) bool    { return !w.NonReentrant && !w.Permits }
func nonReentrant(w Wiring) bool { return w.NonReentrant }
func counted(w Wiring) bool      { return w.Topology.Counts }
func inTurn(w Wiring) bool       { return !w.Together && !w.Unordered }
func ordered(w Wiring) bool      { return !w.Unordered }
func queried(w Wiring) bool      { return !w.Composed && !w.Permits }
func listens(w Wiring) bool      { return w.Listens }
func lingers(w Wiring) bool      { return !w.NoLinger }
func keeps(w Wiring) bool        { return w.Keeps }
func handsOff(w Wiring) bool     { return w.HandsOff }

func both(a, b func(Wiring) bool) func(Wiring) bool {
	return func(w Wiring) bool { return a(w) && b(w) }
}
