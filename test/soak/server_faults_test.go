//go:build unix

package soak

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// onServers are the faults of servers on each topology.
var onServers = map[string][]fault{
	"lone":   onOneAddress,
	"single": append([]fault{{begin: (*nemesis).freezeReplica, hidesReplica: true}}, onOneAddress...),
	"sentinel": append([]fault{
		{begin: (*nemesis).forget, loses: "a restart without data"},
		{begin: (*nemesis).freeze, loses: "a frozen master"},
		{begin: (*nemesis).freezeReplica},
		{begin: (*nemesis).freezeSentinel},
		{begin: (*nemesis).outdateSentinel, loses: "a failover beside a frozen sentinel"},
		{begin: (*nemesis).crash, loses: "a crash of the master"},
		{begin: (*nemesis).isolate, loses: "a master that only clients reach"},
		{begin: (*nemesis).changePassword, loses: "a password that the sentinels lack"},
		{begin: (*nemesis).failToSave, loses: "a master that can't save"}, // such a master refuses PING, so it is replaced
	}, onAny...),
	"cluster": append([]fault{
		{begin: (*nemesis).forget, loses: "a restart without data"},
		{begin: (*nemesis).freeze, loses: "a frozen master"},
		{begin: (*nemesis).freezeReplica},
		{begin: (*nemesis).crash, loses: "a crash of the master"},
		{begin: (*nemesis).takeOver, loses: "a takeover"},
		{begin: (*nemesis).divide, loses: "a divided cluster"},
		{begin: (*nemesis).failToSave},
		{begin: (*nemesis).changePassword},
	}, onAny...),
}

var onOneAddress = append([]fault{
	{begin: (*nemesis).failToSave},
	{begin: (*nemesis).forget, loses: restartBehindOneAddress, hidesReplica: true},
	{begin: (*nemesis).freeze, hidesReplica: true},
	{begin: (*nemesis).changePassword},
}, onAny...)

var onAny = []fault{
	{begin: (*nemesis).flush, loses: flush},
	{begin: (*nemesis).killClients},
	{begin: (*nemesis).flushScripts},
	{begin: (*nemesis).fillMemory},
	{begin: (*nemesis).forbidScripts},
}

// master is that of a random lock.
func (n *nemesis) master() *redistest.Node {
	return n.masterOf(n.TB, names[n.random.IntN(len(names))])
}

// replica is a server that is no master.
func (n *nemesis) replica() *redistest.Node {
	return n.nodes[slices.IndexFunc(n.nodes, func(node *redistest.Node) bool {
		return node.Do(n.TB, "ROLE").List()[0].Text() == "slave"
	})]
}

// restart kills a server that writes its data to a file, and starts it again after a while.
func (n *nemesis) restart() (string, func()) {
	server := n.master()
	server.Kill(n.TB)
	return "kill the server, and restart it with its data", func() { server.Restart(n.TB) }
}

// forget restarts a master without its data, or with what it once got from another master. The
// flush empties the server's file, and the pause keeps clients from meeting that flush.
func (n *nemesis) forget() (string, func()) {
	server := n.master()
	admin := server.Dial(n.TB)
	for _, command := range []string{"MULTI", "FLUSHALL", "CLIENT PAUSE 600000", "EXEC"} {
		_, err := admin.Do(strings.Fields(command)...)
		require.NoError(n, err)
	}
	server.Restart(n.TB)
	return "restart " + server.Addr() + " without data", func() { n.waitOK(n.TB) }
}

// flush is somebody who clears a cache on a master.
func (n *nemesis) flush() (string, func()) {
	server := n.master()
	server.FlushAll(n.TB)
	return "flush " + server.Addr(), nil
}

// freeze stops a master. If it takes long enough, its replica takes its place.
func (n *nemesis) freeze() (string, func()) { return n.freezeNode("master", n.master()) }

func (n *nemesis) freezeReplica() (string, func()) { return n.freezeNode("replica", n.replica()) }

func (n *nemesis) freezeSentinel() (string, func()) {
	return n.freezeNode("sentinel", n.sentinels[n.random.IntN(len(n.sentinels))])
}

func (n *nemesis) freezeNode(role string, node *redistest.Node) (string, func()) {
	node.Freeze(n.TB)
	return "stop the " + role + " " + node.Addr(), func() { node.Thaw(n.TB) }
}

// crash kills a master, and restarts it when its replica has taken its place.
func (n *nemesis) crash() (string, func()) {
	dead := n.master()
	dead.Kill(n.TB)
	return "kill the master " + dead.Addr(), func() {
		n.awaitNewMaster(n.TB, dead)
		dead.Restart(n.TB)
	}
}

// replaceMaster asks a sentinel, which refuses while it still ends the failover before.
func (n *nemesis) replaceMaster(asked *redistest.Node) {
	require.Eventually(n, func() bool {
		_, err := asked.TryDo("SENTINEL", "FAILOVER", "mymaster")
		return err == nil
	}, 3*time.Minute, n.lease/20)
}

// takeOver makes a replica a master without asking anybody. What it has not copied yet is lost.
func (n *nemesis) takeOver() (string, func()) {
	replica := n.replica()
	replica.Do(n.TB, "CLUSTER", "FAILOVER", "TAKEOVER")
	return "make the replica " + replica.Addr() + " a master at once", nil
}

// outdateSentinel has two sentinels replace the master while the third is stopped. When that one
// goes on, it names the old master for a while.
func (n *nemesis) outdateSentinel() (string, func()) {
	sentinel, master := n.sentinels[n.random.IntN(len(n.sentinels))], n.master()
	sentinel.Freeze(n.TB)
	for _, other := range n.sentinels {
		if other != sentinel {
			n.replaceMaster(other)
			break
		}
	}
	return "replace the master without the sentinel " + sentinel.Addr(), func() {
		n.awaitNewMaster(n.TB, master)
		sentinel.Thaw(n.TB)
	}
}

// isolate separates the master from the sentinels, but not from its clients. So there are two
// masters for a while.
func (n *nemesis) isolate() (string, func()) {
	master := n.master()
	master.Do(n.TB, "ACL", "SETUSER", "default", "-ping")
	return "isolate the master " + master.Addr(), func() {
		n.awaitNewMaster(n.TB, master)
		master.Do(n.TB, "ACL", "SETUSER", "default", "+@all")
	}
}

// divide separates some nodes of a cluster from the others, but not from the clients. A master on
// the side of the minority serves them until it notices, and the majority can have another one.
func (n *nemesis) divide() (string, func()) {
	var ids, side []string
	for _, i := range n.random.Perm(len(n.nodes))[:1+n.random.IntN(len(n.nodes)/2)] {
		ids = append(ids, n.nodes[i].Do(n.TB, "CLUSTER", "MYID").Text())
		side = append(side, n.nodes[i].Addr())
	}
	n.bus.divide(ids...)
	return "separate from the other nodes: " + strings.Join(side, " "), func() { n.bus.divide() }
}

func (n *nemesis) moveSlot() (string, func()) {
	name := names[n.random.IntN(len(names))]
	from, masters := n.cluster.MasterOf(n.TB, name), n.cluster.Masters(n.TB)
	to := masters[(slices.Index(masters, from)+1)%len(masters)]
	n.cluster.MoveSlot(n.TB, config.Slot(name), to)
	return fmt.Sprintf("move the slot of %s to %s", name, to.Addr()), nil
}

func (n *nemesis) killClients() (string, func()) {
	server := n.master()
	return fmt.Sprintf("kill the %d clients of %s", server.KillAllClients(n.TB), server.Addr()), nil
}

func (n *nemesis) flushScripts() (string, func()) {
	server := n.master()
	server.Do(n.TB, "SCRIPT", "FLUSH")
	return "flush the scripts of " + server.Addr(), nil
}

// fillMemory makes the server refuse writes that need memory (OOM).
func (n *nemesis) fillMemory() (string, func()) {
	server := n.master()
	server.Do(n.TB, "CONFIG", "SET", "maxmemory", "1")
	return "leave no memory to " + server.Addr(), func() { server.Do(n.TB, "CONFIG", "SET", "maxmemory", "0") }
}

func (n *nemesis) failToSave() (string, func()) {
	server := n.master()
	return "have " + server.Addr() + " fail to save", server.FailToSave(n.TB)
}

func (n *nemesis) forbidScripts() (string, func()) {
	server := n.master()
	server.Do(n.TB, "ACL", "SETUSER", "default", "-@scripting")
	return "forbid scripts on " + server.Addr(), func() { server.Do(n.TB, "ACL", "SETUSER", "default", "+@all") }
}

// changePassword sets one that the clients don't have, and cuts their connections.
func (n *nemesis) changePassword() (string, func()) {
	server := n.master()
	admin := server.Dial(n.TB)
	do := func(command ...string) {
		_, err := admin.Do(command...)
		require.NoError(n, err)
	}
	do("CONFIG", "SET", "requirepass", "another")
	do("CLIENT", "KILL", "TYPE", "normal")
	do("CLIENT", "KILL", "TYPE", "pubsub")
	return "change the password of " + server.Addr(), func() { do("CONFIG", "SET", "requirepass", "") }
}
