package multilock_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const probeInterval = 5 * time.Minute

var probes = fixture.RunsScript("mark_keys")

// probeFaults are the ways in which the probe for split keys fails.
var probeFaults = map[string]struct {
	answer redistest.Action
	outage bool
}{
	"KeysElsewhere": {answer: redistest.AnswerText("")}, // the script does not reach this server
	"Refused":       {answer: redistest.AnswerError("NOPERM No permissions to access a key")},
	"Busy":          {answer: redistest.AnswerError("BUSY Redis is busy running a script"), outage: true},
}

// probed counts the probes and the scripts for several locks that pass a relay.
type probed struct {
	*fixture.Fixture
	probes, atOnce atomic.Int64
}

func answerProbes(r *fixture.Fixture, answer redistest.Action) *probed {
	p := &probed{Fixture: r}
	r.Relay.OnRequest(func(cmd []string) redistest.Action {
		if probes(cmd) {
			p.probes.Add(1)
			return answer
		}
		if acquiresAll(cmd) || releasesAll(cmd) {
			p.atOnce.Add(1)
		}
		return redistest.Pass()
	})
	return p
}

func (p *probed) usesOneScript(c *redlatch.Client, names ...string) bool {
	p.Release(p.Take(all(c, names...)))
	return p.atOnce.Swap(0) > 0
}

func TestNamesWithoutACommonTagGoInTurnUntilTheProbePasses(t *testing.T) {
	t.Parallel()
	for name, fault := range probeFaults {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(r *fixture.Fixture) {
				p := answerProbes(r, fault.answer)
				client := fixture.Open(r, r.Relay.URL())
				require.True(r, p.usesOneScript(client, "{bank}:a", "{bank}:b"))
				require.Zero(r, p.probes.Load())
				for range 3 {
					require.False(r, p.usesOneScript(client, "a", "b"))
					require.False(r, p.usesOneScript(client, "{bank}:a", "{bank}:b", "{shop}:c"))
					require.True(r, p.usesOneScript(client, "{bank}:a", "{bank}:b"))
					time.Sleep(time.Second)
				}
				require.EqualValues(r, 1, p.probes.Load())

				p = answerProbes(r, redistest.Pass())
				time.Sleep(10 * time.Second)
				require.Equal(r, fault.outage, p.usesOneScript(client, "a", "b"))
				time.Sleep(probeInterval - 10*time.Second)
				require.True(r, p.usesOneScript(client, "a", "b"))
			})
		})
	}
}

func TestLaterProbeEndsTheEvidenceUnlessItMeetsAnOutage(t *testing.T) {
	t.Parallel()
	for name, fault := range probeFaults {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(r *fixture.Fixture) {
				require.Empty(r, r.Server.Snapshot(r).Keys(), "the first probe has left keys")
				p := answerProbes(r, fault.answer)
				time.Sleep(probeInterval + time.Second)
				require.EqualValues(r, 1, p.probes.Load())
				require.Equal(r, fault.outage, p.usesOneScript(r.Client, "a", "b"))
			})
		})
	}
}

func TestMasterThatSentinelsNameNeedsNoProbe(t *testing.T) {
	t.Parallel()
	s := redistest.StartSentinel(t, redistest.WithReplicas(0), redistest.Steady())
	client := fixture.Client(t, config.Config{Servers: s.Servers()}, nil)
	fixture.AwaitColocation(t, client)
	require.NotContains(t, s.Nodes()[0].Do(t, "INFO", "commandstats").Text(), "cmdstat_del:")
}
