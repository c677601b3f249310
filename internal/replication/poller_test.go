package replication

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

// cluster has 30 voters that back every master, as far as the client reaches them.
type cluster struct {
	Deployment
	t          *testing.T
	poller     *Poller
	membership Membership
	reachable  atomic.Int64 // the voters with a lower number reply
	takes      atomic.Int64 // nanoseconds for each reply
	suspicious atomic.Bool  // the voters have stopped hearing from the masters
	replies    atomic.Int64
}

func onCluster(t *testing.T, test func(t *testing.T, c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg, err := config.Config{Servers: config.Cluster("redis://127.0.0.1:1")}.WithDefaults()
		require.NoError(t, err)
		c := &cluster{t: t, membership: Membership{Mode: config.ModeCluster, Size: 30}}
		for i := range c.membership.Size {
			c.membership.Voters = append(c.membership.Voters, strconv.Itoa(i))
		}
		c.reachable.Store(30)
		c.poller = NewPoller(cfg, c.ask)
		t.Cleanup(c.poller.Close)
		test(t, c)
	})
}

func (c *cluster) Membership() *Membership { return &c.membership }
func (*cluster) RequestRefresh()           {}

func (*cluster) VoteIn(b *Ballot) Vote {
	if b.View.Heard == nil {
		return Vote{By: b.View.By}
	}
	return Vote{By: b.View.By, Heard: b.Asked}
}

func (c *cluster) ask(address string) (Ballot, error) {
	if number, _ := strconv.ParseInt(address, 10, 64); number >= c.reachable.Load() {
		return Ballot{}, errors.New("unreachable")
	}
	time.Sleep(time.Duration(c.takes.Load()))
	c.replies.Add(1)
	view := layout.View{By: address}
	if !c.suspicious.Load() {
		view.Heard = map[string]time.Duration{"master": 0}
	}
	return Ballot{View: view}, nil
}

// master returns a master that has lost its replica long ago.
func (c *cluster) master() *Master {
	server := conn.NewServer(c.poller.cfg, conn.ServerOptions{})
	m := New(server, c, c.poller, c.poller.cfg, slog.New(slog.DiscardHandler))
	m.draining = true // so that nothing is sent, and no WAIT gets a reply
	m.tracker.noteMembership(&c.membership)
	m.tracker.noteInfo(layout.Replication{History: "old", Backlog: true}, 0)
	c.t.Cleanup(func() {
		server.Close()
		m.Close()
	})
	return m
}

func grant(m *Master) error { return m.awaitVerdict(context.Background(), write{}, nil) }

func TestVotesForAnotherMasterDoNotEndANewDoubt(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		for range 3 {
			c.reachable.Store(15)
			require.NoError(t, grant(c.master()))
			time.Sleep(time.Millisecond)
			c.reachable.Store(14)
			require.ErrorIs(t, grant(c.master()), errUnbacked)
		}
	})
}

func TestVoteAgesFromWhenItWasRequested(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		c.takes.Store(int64(400 * time.Millisecond))
		m, began := c.master(), time.Now()
		require.NoError(t, grant(m))
		c.reachable.Store(0)
		time.Sleep(time.Until(began.Add(voteValidity - 200*time.Millisecond)))
		require.NoError(t, grant(m))
		time.Sleep(time.Until(began.Add(voteValidity + time.Millisecond)))
		require.ErrorIs(t, grant(m), errUnbacked)
	})
}

func TestSharedPollRulesOutAForcedFailoverForOneSecondOnly(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		first, second := c.master(), c.master()
		require.NoError(t, errors.Join(grant(first), grant(second)))
		time.Sleep(roundValidity)
		require.NoError(t, grant(first))
		c.replies.Store(0)
		c.takes.Store(int64(time.Millisecond))
		time.Sleep(400 * time.Millisecond)
		require.NoError(t, grant(second))
		require.Zero(t, c.replies.Load())
		time.Sleep(600 * time.Millisecond)
		require.NoError(t, grant(second))
		require.GreaterOrEqual(t, c.replies.Load(), int64(minPollSize))
	})
}

func TestMastersThatLoseTheirReplicasTogetherShareTwoPolls(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		var all sync.WaitGroup
		errs := make([]error, 20)
		for i := range errs {
			all.Go(func() { errs[i] = grant(c.master()) })
			time.Sleep(5 * time.Millisecond)
		}
		all.Wait()
		require.NoError(t, errors.Join(errs...))
		require.EqualValues(t, 2*30, c.replies.Load())
	})
}

func TestNoGrantWaitsForTheRotationWhileHalfOfTheVotersAreDead(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		c.reachable.Store(15)
		c.takes.Store(int64(300 * time.Millisecond))
		m := c.master()
		require.NoError(t, grant(m))
		began := time.Now()
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, grant(m))
		}
		require.Equal(t, 20*time.Second, time.Since(began))
	})
}

func TestGrantsResumeWithinASecondAfterALongShortageOfVotes(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		m := c.master()
		for range 3 {
			c.reachable.Store(10)
			time.Sleep(2 * voteValidity)
			for range 10 {
				require.ErrorIs(t, grant(m), errUnbacked)
			}
			c.reachable.Store(30)
			healed := time.Now()
			require.NoError(t, grant(m))
			require.LessOrEqual(t, time.Since(healed), time.Second)
		}
	})
}

// Older votes are enough for so short a lease, but they can't show a forced failover.
func TestRenewalWithoutAReplyToWaitHasAllVotersPolledBeforeItExpires(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		m := c.master()
		require.NoError(t, grant(m))
		for validity, within := range map[time.Duration]time.Duration{time.Second: minRequeryPause, 20 * time.Second: time.Second} {
			c.replies.Store(0)
			began := time.Now()
			require.NoError(t, m.AwaitRenewalVerdict(t.Context(), "key", time.Second, validity))
			require.Equal(t, within, time.Since(began))
			require.EqualValues(t, 30, c.replies.Load())
		}
	})
}

func TestOlderVotesDoNotHideThatVotersHaveWithdrawn(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		c.takes.Store(int64(time.Millisecond))
		m := c.master()
		work := func(grants int) (last time.Duration) {
			began := time.Now()
			for i := 0; i < grants && grant(m) == nil; i++ {
				last = time.Since(began)
				time.Sleep(50 * time.Millisecond)
			}
			return last
		}
		for range 3 {
			c.suspicious.Store(false)
			work(100)
			c.replies.Store(0)
			require.Greater(t, work(100), 4*time.Second)
			require.LessOrEqual(t, c.replies.Load(), int64(50), "the rotation has resumed")
			c.suspicious.Store(true)
			require.LessOrEqual(t, work(100), pollInterval)
		}
	})
}

// Each renewal needs a new poll, and the polls come faster than the replies.
func TestRenewalsOfShortLeasesAtManyMastersDoNotDelayEachOther(t *testing.T) {
	t.Parallel()
	onCluster(t, func(t *testing.T, c *cluster) {
		const lease = time.Second
		c.poller.cfg.LockWatchdogTimeout = lease
		c.takes.Store(int64(80 * time.Millisecond))
		var all sync.WaitGroup
		for range 12 {
			all.Go(func() {
				m := c.master()
				for range 10 {
					began := time.Now()
					if assert.NoError(t, m.AwaitRenewalVerdict(t.Context(), "key", lease, lease/2)) {
						assert.Less(t, time.Since(began), lease/3)
					}
					time.Sleep(time.Until(began.Add(lease / 3)))
				}
			})
			time.Sleep(lease / 36)
		}
		all.Wait()
	})
}

// Another master's withdrawn vote starts queries during this master's poll, or just before it.
func TestGrantAwaitsTheQueriesThatAnotherMasterHasStarted(t *testing.T) {
	t.Parallel()
	for _, pollFirst := range []bool{true, false} {
		onCluster(t, func(t *testing.T, c *cluster) {
			c.membership.Size, c.membership.Voters = 3, c.membership.Voters[:3]
			c.takes.Store(int64(40 * time.Millisecond))
			m := c.master()
			require.NoError(t, grant(m))
			c.suspicious.Store(true)
			time.Sleep(roundValidity)
			if pollFirst {
				c.poller.pollSome(&c.membership, nil)
			}
			c.poller.noteWithdrawal(&c.membership)
			require.ErrorIs(t, grant(m), errUnbacked)
		})
	}
}
