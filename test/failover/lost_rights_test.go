package failover_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// noRightTo is the error of Redis, which names the command.
func noRightTo(name string) string {
	return "NOPERM User app has no permissions to run the '" + strings.ToLower(name) + "' command"
}

// forbid refuses the commands in a list such as "WAIT INFO", until allow.
func (p *tapped) forbid(commands string) {
	p.setRefusal(func(name string) string {
		if command, _, _ := strings.Cut(name, " "); slices.Contains(strings.Fields(commands), command) {
			return noRightTo(command)
		}
		return ""
	})
}

// loseRight takes a right from the running client, and waits until the client goes without it.
func (p *tapped) loseRight(command string) {
	p.Helper()
	require.True(p, p.waitsForReplica())
	p.forbid(command)
	p.awaitRefusal()
	p.Release(p.Take(p.Lock()))
	require.Len(p, p.Client.Unchecked(), 1)
}

func eachRight(t *testing.T, topology string, test func(p *tapped, command string)) {
	t.Helper()
	for _, command := range []string{"INFO", "WAIT"} {
		virtually(t, topology+"/"+command, func(t *testing.T) { test(newTapped(t, topology), command) })
	}
}

func scansOften(c *config.Config) { c.ScanInterval = 200 * time.Millisecond }

// requireMaster checks that a single attempt gets the lock, and at which server.
func (p *tapped) requireMaster(server *redistest.Server) {
	p.Helper()
	hold := p.Take(p.Lock(), redlatch.WithWait(0))
	require.Equal(p, "1", server.Do(p, "HGET", fixture.LockName, hold.Owner().String()).Text())
	p.Release(hold)
}

func TestSentinelsAreFollowedWithoutARightOrASecondPause(t *testing.T) {
	t.Parallel()
	eachRight(t, "Sentinel", func(p *tapped, command string) {
		p.open(scansOften)
		w := p.sentinels
		master, replica := w.old, w.next
		for epoch := 1; epoch <= 4; epoch++ {
			if epoch == 2 { // both servers have allowed the command by now
				p.loseRight(command)
			}
			master, replica = replica, master
			master.Do(p, "REPLICAOF", "NO", "ONE")
			if epoch == 1 {
				follow(p.T, replica.Server, master.Server)
			}
			w.change(func() {
				for i := range w.sentinels {
					w.sentinels[i].master, w.sentinels[i].epoch = master, epoch
				}
			})
			time.Sleep(time.Second)
			p.requireMaster(master.Server)
			follow(p.T, replica.Server, master.Server)
			time.Sleep(6 * time.Second)
			p.requireMaster(master.Server)
		}
	})
}

// The sentinels name a server that is still a replica, so the client keeps the old layout.
func TestReplacedMasterConfirmsNothingWithoutARight(t *testing.T) {
	t.Parallel()
	eachRight(t, "Sentinel", func(p *tapped, command string) {
		p.cfg.Servers = p.cfg.Servers.WithRESP2() // where the reply to HELLO is no map
		hold := p.Take(rlock.New(p.open(scansOften, fixture.Watchdog(3*time.Second)), "held"))
		p.loseRight(command)
		require.NoError(p, hold.Err())
		p.sentinels.nameAfter(0)
		time.Sleep(10 * time.Second)
		require.ErrorIs(p, hold.Err(), redlatch.ErrLost)
		sent := p.during(func() { require.ErrorContains(p, p.section(p.Lock()), "a failover is under way") })
		require.Zero(p, sent["EVALSHA"])
		p.sentinels.promote()
		time.Sleep(time.Second)
		p.requireMaster(p.replica)
	})
}

// The first grant is sent in a batch, and finds the refusal. Later grants bypass the batches.
func TestGrantInFlightDoesNotCountAtAReplacedMaster(t *testing.T) {
	t.Parallel()
	for earlierGrants, name := range []string{"batch", "direct"} {
		virtually(t, name, func(t *testing.T) {
			p := newTapped(t, "Sentinel")
			p.Release(p.Take(rlock.New(p.open(), "loads the scripts")))
			require.NoError(t, p.Client.Close())
			p.forbid("WAIT")
			p.openUnsafe(scansOften)
			for range earlierGrants {
				require.NoError(t, p.section(p.Lock()))
			}
			arrives := make(chan struct{})
			time.AfterFunc(700*time.Millisecond, func() { close(arrives) })
			p.answer(redistest.SendsScript(fixture.LockName), redistest.HoldRequest(arrives))
			p.sentinels.nameAfter(10 * time.Millisecond)
			require.ErrorIs(t, p.section(p.Lock()), redlatch.ErrNotReplicated)
			time.Sleep(5 * time.Second)
			require.Equal(t, "none", p.Server.Do(t, "TYPE", fixture.LockName).Text())
		})
	}
}

// Without voters, only the replication ids in INFO tell a successor from an empty server.
func TestReplicatedNeedsINFOButNotWAITToFollowAFailover(t *testing.T) {
	t.Parallel()
	eachRight(t, "Replicated", func(p *tapped, command string) {
		p.open(scansOften)
		p.loseRight(command)
		p.replica.Do(p, "REPLICAOF", "NO", "ONE")
		follow(p.T, p.Server, p.replica)
		if command == "INFO" {
			require.ErrorIs(p, p.section(p.Lock()), redlatch.ErrUnavailable)
			require.Regexp(p, "cannot locate the masters.*'info'", p.logs.String())
			p.allow()
		}
		time.Sleep(time.Second)
		p.requireMaster(p.replica)
	})
}

func TestPrimaryFollowsItsAddressWithoutARight(t *testing.T) {
	t.Parallel()
	eachRight(t, "Primary", func(p *tapped, command string) {
		front := redistest.NewRelay(p, p.Server)
		front.LeadTo(p.Relay.Addr())
		p.cfg.Servers = config.Primary(front.URL())
		p.open()
		p.loseRight(command)
		p.replica.Do(p, "REPLICAOF", "NO", "ONE")
		follow(p.T, p.Server, p.replica)
		front.LeadTo(p.relays[1].Addr())
		require.Less(p, took(func() { p.Release(p.Take(p.Lock())) }), 3*time.Second)
		p.requireMaster(p.replica)
	})
}

// newShards returns a running client of three masters with a replica each, and a lock for each.
func newShards(t *testing.T) (p *tapped, locks []redlatch.Locker) {
	t.Helper()
	p = &tapped{Fixture: &fixture.Fixture{T: t}, sent: make(map[string]int), logs: &fixture.LogBuffer{}}
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
	p.relayTo(cluster.Nodes())
	for i, n := range cluster.Nodes() {
		follow(t, redistest.Start(t), n.Server)
		p.relays[i].OnRequest(p.hook(false))
	}
	p.cfg.Servers = config.Cluster(p.relays[0].URL())
	client := p.open()
	return p, []redlatch.Locker{rlock.New(client, "a"), rlock.New(client, "b"), rlock.New(client, "c")}
}

func TestDoubtIsPaidOnceForAllMasters(t *testing.T) {
	t.Parallel()
	for commands, idle := range map[string]time.Duration{"INFO": 6 * time.Second, "WAIT": 0, "WAIT INFO": 0} {
		virtually(t, commands, func(t *testing.T) {
			p, locks := newShards(t)
			work := func() {
				for _, lock := range locks {
					p.Release(p.Take(lock))
				}
			}
			for range 3 {
				work()
				time.Sleep(idle) // after 5 s, the next grant needs INFO first
				p.forbid(commands)
				require.InDelta(t, 10, took(work).Seconds(), 0.5)
				require.Len(t, p.Client.Unchecked(), 3)
				p.allow()
				time.Sleep(11 * time.Second)
				require.Empty(t, p.Client.Unchecked())
			}
		})
	}
}

func TestBriefRefusalAtAnUnusedMasterLeavesTheOtherChecksOn(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p, locks := newShards(t)
		require.NoError(t, p.section(locks[0]))
		p.forbid("WAIT")
		require.NoError(t, p.section(locks[1]))
		require.ErrorIs(t, p.section(locks[0]), redlatch.ErrNotReplicated)
	})
}

func TestTimeWithoutAnyRightIsNoRefusal(t *testing.T) {
	t.Parallel()
	for _, topology := range thatWait {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			p.open()
			require.True(t, p.waitsForReplica())
			for range 3 {
				p.setRefusal(func(name string) string {
					if name == "HELLO" {
						return ""
					}
					return noRightTo(name)
				})
				require.ErrorContains(t, p.section(p.Lock()), "NOPERM")
				for range 15 {
					err := p.section(p.Lock())
					require.ErrorIs(t, err, redlatch.ErrUnavailable)
					require.ErrorContains(t, err, "scripts fail too")
					require.NotContains(t, err.Error(), "connection was lost")
					require.Empty(t, p.Client.Unchecked())
					time.Sleep(time.Second)
				}
				waiter := p.Start(p.Lock())
				time.Sleep(time.Second)
				p.allow()
				p.Release(waiter.Succeeds())
				require.True(t, p.waitsForReplica())
			}
		})
	}
}

func TestUserWithoutTheDummyWriteHasNoOutage(t *testing.T) {
	t.Parallel()
	for words, fits := range map[string]func([]string) bool{
		noRightTo("SET"): redistest.Sends("SET"),
		forbidden:        redistest.Sends("SET"),
		"NOPERM No permissions to access a key": func(cmd []string) bool {
			return strings.Contains(strings.Join(cmd, " "), ":replicated")
		},
	} {
		virtually(t, words, func(t *testing.T) {
			p := newTapped(t, "Primary")
			p.open()
			require.True(t, p.waitsForReplica())
			p.answer(fits, redistest.AnswerError(words))
			p.refuseAll("WAIT", forbidden)
			require.InDelta(t, 10, took(func() { p.Release(p.Take(p.Lock())) }).Seconds(), 0.5)
			require.Len(t, p.Client.Unchecked(), 1)
		})
	}
}

func TestOpenWarnsOnceIfItCannotListReplicas(t *testing.T) {
	t.Parallel()
	for _, topology := range []string{"Primary", "Cluster"} {
		for refused, warnings := range map[string]int{"INFO": 1, "INFO memory": 0} {
			virtually(t, topology+"/"+refused, func(t *testing.T) {
				p := newTapped(t, topology)
				p.refuseAll(refused, forbidden)
				require.NoError(t, p.openUnsafe().Close())
				require.Equal(t, warnings, p.logs.Count("grant +info"), p.logs.String())
			})
		}
	}
}

func TestOpenNamesTheRightThatFindsTheMaster(t *testing.T) {
	t.Parallel()
	for _, topology := range []string{"Sentinel", "Replicated"} {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			p.forbid("INFO")
			require.ErrorContains(t, fixture.OpenRefused(t, p.cfg), "+info")
		})
	}
}

// ElastiCache Serverless lacks WAIT, so no right can be granted there.
func TestLogAdvisesARightOnlyIfTheACLRefuses(t *testing.T) {
	t.Parallel()
	const right, otherwise = "grant +wait", "use fenced locks"
	for name, c := range map[string]struct{ refusal, advice, wrong string }{
		"forbidden": {forbidden, right, otherwise},
		"unknown":   {"ERR unknown command 'wait', with args beginning with: '1' '1000'", otherwise, right},
	} {
		virtually(t, name, func(t *testing.T) {
			p := newTapped(t, "Primary")
			p.open()
			require.True(t, p.waitsForReplica())
			p.refuseAll("WAIT", c.refusal)
			p.Release(p.Take(p.Lock()))
			fixture.Until(t, func() bool { return p.logs.Count("refuses WAIT, which is used") > 0 }, "nothing is logged")
			require.Equal(t, 1, p.logs.Count(c.advice), p.logs.String())
			require.Zero(t, p.logs.Count(c.wrong), p.logs.String())
		})
	}
}

func TestOpenFailsWithoutARightToCheckReplicas(t *testing.T) {
	t.Parallel()
	for _, topology := range []string{"Sentinel", "Replicated", "Single"} {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			p.forbid("WAIT")
			err := fixture.OpenRefused(t, p.cfg)
			require.ErrorIs(t, err, redlatch.ErrRefused)
			require.ErrorContains(t, err, "grant +wait")
		})
	}
}
