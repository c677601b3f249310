package failover_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// quietTime is longer than a client keeps a master's replica list.
const quietTime = 6 * time.Second

// afterOneSection runs test for each topology with voters. The client has just released a lock,
// and the replica has confirmed that release.
func afterOneSection(t *testing.T, test func(t *testing.T, p *tapped)) {
	t.Helper()
	for _, topology := range withVoters {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			p.open()
			p.Release(p.Take(p.Lock()))
			time.Sleep(time.Second)
			test(t, p)
		})
	}
}

// addReplica starts another replica, and gives it time to copy the master.
func (p *tapped) addReplica() *redistest.Server {
	p.Helper()
	replica := redistest.Start(p)
	host, port, err := net.SplitHostPort(p.Server.Addr())
	require.NoError(p, err)
	replica.Do(p, "REPLICAOF", host, port)
	time.Sleep(time.Second)
	return replica
}

// requireGrantOnlyWithVotes fails unless the next grant depends on the voters.
func (p *tapped) requireGrantOnlyWithVotes() {
	p.Helper()
	p.silenceVoters()
	require.ErrorIs(p, p.section(p.Lock()), redlatch.ErrNotReplicated)
	p.allow()
	p.Release(p.Take(p.Lock()))
}

func TestLockAfterAQuietTimeTakesOneRoundTripToTheMaster(t *testing.T) {
	t.Parallel()
	afterOneSection(t, func(t *testing.T, p *tapped) {
		const toMaster, toReplica = 20 * time.Millisecond, 3 * time.Millisecond
		p.Relay.RoundTrip(toMaster)
		p.replica.DelayAcks(toReplica)
		for _, quiet := range []time.Duration{0, quietTime, quietTime, time.Minute} {
			time.Sleep(quiet)
			var hold *redlatch.Hold
			acquiring := took(func() { hold = p.Take(p.Lock()) })
			require.GreaterOrEqual(t, acquiring, toMaster+toReplica, "after %v", quiet)
			require.Less(t, acquiring, 2*toMaster, "after %v", quiet)
			p.Release(hold)
		}
	})
}

func TestLockAfterAQuietTimeWaitsForASlowReplica(t *testing.T) {
	t.Parallel()
	afterOneSection(t, func(t *testing.T, p *tapped) {
		const slow = 400 * time.Millisecond
		p.replica.DelayAcks(slow)
		time.Sleep(quietTime)
		acquiring := took(func() { p.Take(p.Lock(), redlatch.WithWait(0)) })
		require.GreaterOrEqual(t, acquiring, slow)
	})
}

func TestReplicaThatDiesInAQuietTimeIsAwaitedOnlyBriefly(t *testing.T) {
	t.Parallel()
	afterOneSection(t, func(t *testing.T, p *tapped) {
		p.replica.Kill(t)
		time.Sleep(quietTime) // the sentinels ping the master 0.2 s into the call
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1800 * time.Millisecond)))
		acquiring := took(func() { p.Take(p.Lock(), redlatch.WithWait(0)) })
		require.Less(t, acquiring, 700*time.Millisecond, "a full WAIT takes a second")
	})
}

// With the old list, the last two cases would look complete: one replica acknowledges, as before.
func TestLockAfterAQuietTimeIsJudgedByTheNewReplicaList(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(p *tapped){
		"ReplicaDies":            func(p *tapped) { p.replica.Kill(p) },
		"ReplicaHangs":           func(p *tapped) { p.replica.Stop(p) },
		"ReplicaIsAddedAndHangs": func(p *tapped) { p.addReplica().Stop(p) },
		"ReplicaIsReplaced":      func(p *tapped) { p.addReplica(); p.replica.Kill(p) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			afterOneSection(t, func(_ *testing.T, p *tapped) {
				change(p)
				time.Sleep(quietTime)
				p.requireGrantOnlyWithVotes()
			})
		})
	}
}

func TestLockAfterAQuietTimeWaitsForAnAddedReplica(t *testing.T) {
	t.Parallel()
	afterOneSection(t, func(t *testing.T, p *tapped) {
		const farther = 50 * time.Millisecond
		p.addReplica().DelayAcks(farther)
		time.Sleep(quietTime)
		require.GreaterOrEqual(t, took(func() { p.Take(p.Lock(), redlatch.WithWait(0)) }), farther)
	})
}

func TestAttemptsOnABusyLockAfterAQuietTimeReadTheReplicaListOnce(t *testing.T) {
	t.Parallel()
	afterOneSection(t, func(t *testing.T, p *tapped) {
		p.Take(p.Lock(), redlatch.WithLease(time.Minute))
		time.Sleep(2 * quietTime)
		sent := p.during(func() {
			for range 5 {
				require.ErrorIs(t, p.section(p.Lock()), redlatch.ErrNotAcquired)
			}
		})
		require.Equal(t, 1, sent["INFO replication"], sent)
	})
}
