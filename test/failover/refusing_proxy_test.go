package failover_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestOutageBehindAProxyIsNoRefusal(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Primary")
		p.open()
		p.setRefusal(func(name string) string {
			if name == "PING" || name == "HELLO" {
				return ""
			}
			return unknownWords
		})
		for range 30 {
			require.ErrorIs(t, p.section(p.Lock()), redlatch.ErrUnavailable)
			time.Sleep(time.Second)
		}
		p.allow()
		require.True(t, p.waitsForReplica())
	})
}

func TestProxyThatClosesAtAnUnknownCommandFailsNoCall(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"INFO", "CLUSTER", "SPUBLISH", "PUBLISH"} {
		virtually(t, command, func(t *testing.T) {
			p := newTapped(t, "OneShardAsSingle")
			p.Relay.OnRequest(func(cmd []string) redistest.Action {
				if cmd[0] == command {
					return redistest.CutRequest()
				}
				return redistest.Pass()
			})
			server := ref.SessionOf(p.open()).Servers.Master("").Server
			require.NoError(t, p.section(p.Lock()))
			connections := server.SharedConnsOpened()
			for range 70 {
				require.NoError(t, p.section(p.Lock()))
				time.Sleep(time.Second)
			}
			require.Equal(t, connections, server.SharedConnsOpened())
		})
	}
}

// answer gives the commands that fit an action at the lock's master.
func (p *tapped) answer(fits func([]string) bool, action redistest.Action) {
	usual := p.hook(false)
	p.Relay.OnRequest(func(cmd []string) redistest.Action {
		if fits(cmd) {
			return action
		}
		return usual(cmd)
	})
}

func TestProxyThatClosesAfterItsRefusalFailsNoCall(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{{"Primary", "WAIT"}, {"Sentinel", "WAIT"}, {"Cluster", "INFO"}, {"Cluster", "PUBSUB"}} {
		virtually(t, c[0]+c[1], func(t *testing.T) {
			p := newTapped(t, c[0])
			p.answer(redistest.Sends(c[1]), redistest.AnswerErrorAndCut("ERR unknown command"))
			p.open()
			sent := p.during(func() {
				for range 100 {
					require.NoError(t, p.section(p.Lock()))
					time.Sleep(500 * time.Millisecond)
				}
			})
			require.Less(t, sent["HELLO"], 20, "a test must not cause the next test")
		})
	}
}

func TestProxyThatAlwaysFailsTheProbeOfSlotsServesLocks(t *testing.T) {
	t.Parallel()
	for _, action := range []redistest.Action{redistest.CutRequest(), redistest.AnswerError("CLUSTERDOWN Hash slot not served")} {
		fixture.Virtual(t, func(t *testing.T) {
			p := newTapped(t, "Single")
			p.answer(redistest.SendsScript("probe-0", "probe-23"), action)
			p.open()
			require.NoError(t, p.section(p.Lock()))
		})
	}
}

func TestRepeatedWAITConfirmsNothingAtAnotherServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Primary")
		p.open()
		require.True(t, p.waitsForReplica())
		other := strings.Replace(p.Server.Do(t, "INFO", "replication").Text(), "master_replid:", "master_replid:f", 1)
		p.answer(redistest.Sends("INFO", "replication"), redistest.AnswerText(other))
		p.refuseOnce("WAIT", 0, unknownWords)
		require.ErrorIs(t, p.section(p.Lock()), redlatch.ErrNotReplicated)
	})
}

func TestIdleClientDoesNotTestTheOptionalMode(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Managed")
		p.open()
		time.Sleep(time.Second)
		require.Zero(t, p.during(func() { time.Sleep(3 * time.Minute) })["CLUSTER NODES"])
	})
}

func TestFirstWaitEndsAnOptionalModeThatCanOnlyPublish(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]redistest.Action{
		"Closes": redistest.CutRequest(), "OwnWords": redistest.AnswerError(unknownWords), "Forbids": redistest.AnswerError(forbidden),
	} {
		virtually(t, name, func(t *testing.T) {
			p := newTapped(t, "OneShard")
			p.answer(redistest.Sends("SUBSCRIBE"), action)
			servers := ref.SessionOf(p.open()).Servers
			for _, lock := range []string{"a", "b", "c"} {
				require.NoError(t, p.waitOnce(lock))
				require.False(t, servers.BothWays(lock))
			}
		})
	}
}
