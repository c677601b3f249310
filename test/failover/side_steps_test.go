package failover_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// A feature has steps beside its main request, and has state for each master. The tests of
// features_test.go therefore run at a promoted replica too, and each of their requests fails once.

// place is a topology of newTapped, before or after a planned failover.
type place struct {
	topology string
	promoted bool
}

func (p place) String() string {
	if p.promoted {
		return "Promoted" + p.topology
	}
	return p.topology
}

var (
	firstMasters     = []place{{"Single", false}, {"Sentinel", false}, {"Cluster", false}}
	promotedReplicas = []place{{"Single", true}, {"Primary", true}, {"Replicated", true}, {"Sentinel", true}}
	everyPlace       = slices.Concat(firstMasters, promotedReplicas)
	// The usual run lets requests fail only at one place with voters, and at one without.
	faultyPlaces = size.Of([]place{{"Single", false}, {"Lone", false}, {"Sentinel", true}}, append(everyPlace, place{"Lone", false}))
)

var stepFaults = map[string]redistest.Action{
	"Cut":     redistest.CutRequest(),
	"Lost":    redistest.LoseReply(),
	"Busy":    redistest.AnswerError("BUSY Redis is busy running a script"),
	"Unknown": redistest.AnswerError("ERR " + unknownWords),
}

// stepped is a deployment with an open client, at which one step of a feature can fail.
type stepped struct {
	*tapped
	place  place
	policy atomic.Value // the maxmemory-policy of all servers
	// away is the relay whose port is open, but whose connections end at their first request.
	away atomic.Pointer[redistest.Relay]

	fault redistest.Action
	step  int      // the index in steps of the request that fails; -1 for none
	only  []string // the steps begin with one of these texts

	stepMu sync.Mutex // guards the rest
	steps  []string   // the different requests since failOnce; nil before
	failed string     // the latest step that has failed
}

// eachStep runs a feature at each place without a fault. At the faultyPlaces, it then runs the
// feature once for each fault and each different request that follows failOnce. only lists the
// beginnings of these requests.
func eachStep(t *testing.T, places []place, only []string, feature func(s *stepped)) {
	t.Helper()
	t.Parallel()
	run := func(t *testing.T, at place, fault redistest.Action, step int) (failed string) {
		fixture.Virtual(t, func(t *testing.T) {
			s := &stepped{tapped: newTapped(t, at.topology), place: at, fault: fault, step: step, only: only}
			defer func() {
				failed = s.failedStep()
				t.Logf("the failed step: %q\n%s", failed, s.logs)
			}()
			s.prepare()
			feature(s)
		})
		return failed
	}
	for _, at := range places {
		t.Run(at.String(), func(t *testing.T) {
			t.Parallel()
			run(t, at, redistest.Pass(), -1)
		})
		if len(only) == 0 || !slices.Contains(faultyPlaces, at) {
			continue
		}
		for name, fault := range stepFaults {
			t.Run(at.String()+name, func(t *testing.T) {
				t.Parallel()
				step := 0
				for run(t, at, fault, step) != "" {
					step++
				}
				require.Positive(t, step, "no request has failed")
			})
		}
	}
}

func (s *stepped) prepare() {
	s.policy.Store("noeviction")
	otherwise := s.hook(false)
	for _, relay := range s.relays {
		relay.OnRequest(func(cmd []string) redistest.Action {
			switch {
			case relay == s.away.Load():
				return redistest.CutRequest()
			case s.fails(cmd):
				return s.fault
			case redistest.Sends("INFO", "memory")(cmd):
				return redistest.AnswerText(fmt.Sprintf("# Memory\r\nmaxmemory:1000000\r\nmaxmemory_policy:%s\r\n", s.policy.Load()))
			}
			return otherwise(cmd)
		})
	}
	fixture.LoadScripts(s, &s.Server.Endpoint)
	s.open()
	s.Release(s.Take(s.Lock()))
	time.Sleep(3 * time.Second)
	if s.place.promoted {
		s.promote()
	}
}

// promote exchanges the roles of the master and its replica, and waits until the client has
// followed. Server and Relay are then those of the new master.
func (s *stepped) promote() {
	s.Server, s.replica = s.replica, s.Server
	fixture.LoadScripts(s, &s.Server.Endpoint)
	s.Server.Do(s, "REPLICAOF", "NO", "ONE")
	follow(s.T, s.replica, s.Server)
	switch s.place.topology {
	case "Sentinel":
		s.sentinels.nameAfter(0)
		s.Relay = s.relays[1]
	case "Replicated":
		s.Relay = s.relays[1]
	default:
		s.Relay.LeadTo(s.Server.Addr())
		s.Relay.Cut()
	}
	time.Sleep(15 * time.Second)
}

// restartEmpty restarts the master without its data, in 3 s. The chosen step then fails.
func (s *stepped) restartEmpty(closesPort bool) {
	if closesPort {
		s.Relay.Down()
		defer s.Relay.Up(s)
	}
	s.away.Store(s.Relay)
	defer s.away.Store(nil)
	s.Relay.Cut()
	time.Sleep(3 * time.Second)
	s.Server.RestartAsMaster(s)
	s.Server.InMemory().Clear()
	fixture.LoadScripts(s, &s.Server.Endpoint)
	follow(s.T, s.replica, s.Server)
	s.failOnce()
}

// failOnce lets the chosen step fail the next time. A feature may call it again.
func (s *stepped) failOnce() {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	s.steps = []string{}
}

// stopFailing spares the requests that check the result.
func (s *stepped) stopFailing() {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	s.steps = nil
}

func (s *stepped) failedStep() string {
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	return s.failed
}

func (s *stepped) fails(cmd []string) bool {
	name := stepName(cmd)
	s.stepMu.Lock()
	defer s.stepMu.Unlock()
	wanted := slices.ContainsFunc(s.only, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	if s.steps == nil || !wanted || slices.Contains(s.steps, name) {
		return false
	}
	s.steps = append(s.steps, name)
	if len(s.steps) != s.step+1 {
		return false
	}
	s.failed = name
	return true
}

// stepName tells scripts apart by their digest and their first key, unless that is a probe's random
// key.
func stepName(cmd []string) string {
	switch {
	case cmd[0] == "EVALSHA" && len(cmd) > 3 && !strings.Contains(cmd[3], "redlatch-probe"):
		return "EVALSHA " + cmd[1] + " " + cmd[3]
	case len(cmd) > 1 && slices.Contains([]string{"EVALSHA", "INFO", "CLIENT"}, cmd[0]):
		return cmd[0] + " " + cmd[1]
	default:
		return cmd[0]
	}
}

// twice repeats a call once, if the fault has made it fail.
func (s *stepped) twice(call func() error) {
	s.Helper()
	err := call()
	if err != nil && s.failedStep() != "" {
		err = call()
	}
	require.NoError(s, err)
}
