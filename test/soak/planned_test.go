//go:build unix

package soak

import (
	"net"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// planned is the work of operators. None of it may lose data, so nothing is excused after it.
var planned = map[string][]fault{
	"lone":   {{begin: (*nemesis).restart}},
	"single": {{begin: (*nemesis).restart, hidesReplica: true}},
	"sentinel": {
		{begin: (*nemesis).failOverWithoutJava},
		{begin: (*nemesis).pauseAndFailOver},
		{begin: (*nemesis).exchangeServers},
	},
	"cluster": {
		{begin: (*nemesis).handOff},
		{begin: (*nemesis).moveSlot},
		{begin: (*nemesis).exchangeNodes},
	},
}

// handOff has a replica of a cluster take the place of its master, while both live.
func (n *nemesis) handOff() (string, func()) {
	replica := n.replica()
	replica.Do(n.TB, "CLUSTER", "FAILOVER")
	return "make the replica " + replica.Addr() + " a master", nil
}

// failOverWithoutJava is SENTINEL FAILOVER, after which the old master goes on for a while.
// Redisson takes locks there, which nothing in Go can prevent. So that no overlap needs an excuse,
// the JVM is away until the old master is a replica.
func (n *nemesis) failOverWithoutJava() (string, func()) {
	all := n.processes
	java := all[slices.IndexFunc(all, func(p *process) bool { return p.Java })]
	n.processes = slices.DeleteFunc(slices.Clone(all), func(p *process) bool { return p == java })
	java.kill(n.TB)
	old := n.master()
	n.replaceMaster(n.sentinels[0])
	return "kill java, and have the sentinels replace the master", func() {
		n.awaitNewMaster(n.TB, old)
		n.waitOK(n.TB)
		java.start(n.TB)
		n.processes = all
	}
}

// pauseAndFailOver is the failover that is safe for Redisson, too: the old master takes no write.
func (n *nemesis) pauseAndFailOver() (string, func()) {
	old := n.master()
	old.Do(n.TB, "CLIENT", "PAUSE", "600000", "WRITE")
	n.replaceMaster(n.sentinels[0])
	host, port, err := net.SplitHostPort(n.awaitNewMaster(n.TB, old).Addr())
	require.NoError(n, err)
	old.Do(n.TB, "REPLICAOF", host, port)
	old.Do(n.TB, "CONFIG", "REWRITE")
	old.Do(n.TB, "CLIENT", "UNPAUSE")
	return "pause the master " + old.Addr() + ", and have the sentinels replace it", nil
}

// exchangeServers puts new servers behind the sentinels, first for the replica and then for the
// master. They have the addresses of the old ones, because each process has a relay for those.
func (n *nemesis) exchangeServers() (string, func()) {
	replica := n.replica()
	replica.Kill(n.TB)
	return "exchange the replica " + replica.Addr() + ", and then its master", func() {
		n.renewServer(replica)
		old := n.master()
		n.pauseAndFailOver()
		n.waitOK(n.TB)
		old.Kill(n.TB)
		n.renewServer(old)
	}
}

// renewServer starts a replica that the sentinels have forgotten.
func (n *nemesis) renewServer(replica *redistest.Node) {
	for _, s := range n.sentinels {
		s.Do(n.TB, "SENTINEL", "RESET", "mymaster")
		time.Sleep(n.lease / 2)
	}
	replica.Restart(n.TB)
	n.waitOK(n.TB)
}

// exchangeNodes is exchangeServers for one shard of a cluster. The new nodes have new ids.
func (n *nemesis) exchangeNodes() (string, func()) {
	master := n.master()
	replica := n.cluster.ReplicasOf(n.TB, master)[0]
	n.forgetNode(replica)
	return "exchange the replica " + replica.Addr() + ", and then its master", func() {
		n.cluster.Rejoin(n.TB, replica, master)
		require.Eventually(n, func() bool { // a failover that takes 5 s is given up
			_, err := replica.TryDo("CLUSTER", "FAILOVER")
			return err != nil && replica.Do(n.TB, "ROLE").List()[0].Text() == "master"
		}, 3*time.Minute, time.Second)
		n.awaitNewMaster(n.TB, master)
		n.forgetNode(master)
		n.sleep(2 * n.lease)
		n.cluster.Rejoin(n.TB, master, replica)
	}
}

func (n *nemesis) forgetNode(node *redistest.Node) {
	n.cluster.Forget(n.TB, node)
	n.bus.identify(n.TB, node)
}
