package maintenance

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// The defaults of the servers, which pods keep.
const (
	defaultDownAfter   = 30 * time.Second
	defaultNodeTimeout = 15 * time.Second
)

var onKubernetes = []procedure{
	{name: "kubernetes/sentinel-three-rolling-restarts", setUp: inPods(watched(2)), work: rollThreeTimes},
	{
		name: "kubernetes/sentinel-cut-off-master", setUp: inPods(watched(2)), work: cutOffMaster,
		outage: defaultDownAfter + 5*time.Second, mayFail: anyHold, noOpen: true,
	},
	{name: "kubernetes/sentinel-cut-off-replica", setUp: inPods(watched(1)), work: cutOffReplica},
	{name: "kubernetes/sentinel-delete-replica", setUp: inPods(watched(1)), work: deleteReplica},
	{name: "kubernetes/sentinel-drain-node", setUp: inPods(watched(1)), work: drainWatchedMaster},
	{
		name: "kubernetes/cluster-cut-off-master", setUp: inPods(sharded(3)), work: cutOffMaster,
		outage: 2 * defaultNodeTimeout, mayFail: anyHold, noOpen: true,
	},
	{name: "kubernetes/cluster-cut-off-replica", setUp: inPods(sharded(3)), work: cutOffReplica},
	{name: "kubernetes/cluster-delete-replica", setUp: inPods(sharded(3)), work: deleteReplica},
	{name: "kubernetes/cluster-delete-replica-of-one-shard", setUp: inPods(sharded(1)), work: deleteReplica},
	{name: "kubernetes/cluster-delete-master", setUp: inPods(sharded(3)), work: deleteHotMaster, outage: 4 * time.Second, mayFail: callsThatLeave},
	{name: "kubernetes/cluster-drain-node", setUp: inPods(sharded(3)), work: drainHotMaster},
}

const (
	// scheduling is how long a deleted pod is away. It is more than grace, so a client fails that
	// waits for the pod, and less than the servers need to mark it.
	scheduling = 10 * time.Second
	// With slowLoad, a server needs 10 s for so many keys, as it would for some gigabytes.
	ballastKeys = 2000
	slowLoad    = "key-load-delay 5000"
	busOffset   = 10000 // from the port of a cluster's node to that of its bus
)

func inPods(setUp func(*site)) func(*site) {
	return func(s *site) {
		s.network = newNetwork(s.t)
		setUp(s)
	}
}

// podConfig has the lines of a server that first starts at this address.
func podConfig(ip string) []string {
	return []string{
		"bind-source-addr " + ip,
		"protected-mode no", // it would admit no loopback address but 127.0.0.1
		// A server answers while it loads, after every so many bytes.
		"rdbcompression no", "loading-process-events-interval-bytes 1024",
	}
}

func (n *server) expose() {
	n.site.network.expose(n.ip, n.port)
	if n.site.mode == config.ModeCluster {
		n.site.network.expose(n.ip, strconv.Itoa(n.process.Port()+busOffset))
	}
}

func (n *server) deletePod(options ...string) {
	n.site.network.remove(n.ip)
	n.shutDown(options...)
}

// reschedule starts a server with its files at another address. A cluster's node is not told that
// address, so its own line in CLUSTER NODES keeps the former one.
func (n *server) reschedule(lines ...string) {
	n.ip = n.site.network.newIP()
	n.site.note("%s moves to %s", n.port, n.ip)
	n.expose()
	n.start(append(lines, "bind-source-addr "+n.ip, `cluster-announce-ip ""`)...)
}

// deleteReplica deletes the only replica twice. First it comes back empty, and copies much data.
// Then it comes back with its volume, and loads a large file.
func deleteReplica(r *run) {
	master, old := r.masterOf(0), r.hotReplica()
	unload := master.addBallast()
	var fresh *server
	r.drop(old)
	if r.mode == config.ModeCluster {
		id := old.id()
		r.evict(old)
		fresh = r.addClusterNode(slowLoad)
		r.meet(fresh)
		fresh.follow(master)
		r.await("the new replica", r.replicate)
		for _, n := range r.nodes {
			_, _ = n.TryDo("CLUSTER", "FORGET", id) // the new node may never have heard of it
		}
	} else {
		r.evict(old)
		fresh = r.addNode(master.asMaster(), slowLoad)
	}
	r.settle()

	fresh.deletePod("SAVE")
	r.worstMoment()
	fresh.reschedule()
	fresh.do("CONFIG SET key-load-delay 0")
	unload()
}

// evict deletes pods, and returns when new ones can start.
func (r *run) evict(pods ...*server) {
	for _, n := range pods {
		n.deletePod("NOW")
	}
	r.worstMoment()
	r.pause(scheduling)
}

func (n *server) addBallast() (remove func()) {
	set, del := []string{"MSET"}, []string{"DEL"}
	for i := range ballastKeys {
		key := "{" + nameIn("ballast", 0) + "}" + strconv.Itoa(i)
		set, del = append(set, key, strings.Repeat("x", 200)), append(del, key)
	}
	n.Do(n.site.t, set...)
	return func() { n.Do(n.site.t, del...) }
}

// deleteHotMaster has it back so soon that the cluster does not replace it.
func deleteHotMaster(r *run) {
	master := r.masterOf(0)
	master.deletePod("SAVE")
	r.pause(time.Second)
	master.reschedule()
	r.worstMoment()
}

// drainWatchedMaster empties the machine of the master and a sentinel, after the preStop hook.
func drainWatchedMaster(r *run) {
	old, sentinel := r.master(), r.sentinels[0]
	next := r.preStop(old)
	r.evict(old, sentinel)
	old.reschedule(next.asMaster())
	sentinel.reschedule()
}

// preStop is the hook of a master's pod. It returns the new master.
func (r *run) preStop(old *server) *server {
	old.do("CLIENT PAUSE 22000 WRITE")
	next := r.failOver()
	for _, n := range r.sentinels {
		r.await("the sentinels to name the new master", func() error { return n.names(next) })
	}
	return next
}

// rollThreeTimes replaces pods that have a server and a sentinel, and no volume. So each sentinel
// comes back with a new id, and the others remember the former id too.
func rollThreeTimes(r *run) {
	for round := range 3 {
		master := r.master()
		for _, n := range append(r.replicasOf(master), master) {
			sentinel := r.sentinels[slices.Index(r.nodes, n)]
			r.drop(sentinel) // another sentinel must lead the failover
			if n == master {
				// A deleted replica must not use up the only turn to follow the new master.
				r.sentinels[0].do("SENTINEL SET", masterName, "parallel-syncs", "10")
				master = r.preStop(n)
			}
			r.drop(n)
			n.deletePod("NOW")
			sentinel.deletePod()
			if round == 2 { // earlier ones would use up mostMoments
				r.worstMoment()
			}
			r.pause(scheduling)
			r.addNode(master.asMaster())
			r.await("the new replica", r.replicate)
			r.addSentinel()
			r.settle()
		}
	}
}

// drainHotMaster empties the machine of a master and of another shard's replica. In the end the
// master has its slots back, at its new address.
func drainHotMaster(r *run) {
	old, other := r.masterOf(0), r.neighbour()
	r.promoteNode(r.hotReplica())
	r.evict(old, other)
	old.reschedule()
	other.reschedule()
	r.settle()
	r.promoteNode(old)
}

// neighbour shares a machine or a zone with a server of the hot shard.
func (s *site) neighbour() *server {
	if s.mode == config.ModeSentinel {
		return s.sentinels[0]
	}
	return s.replicasOf(s.masterOf(hotSlots))[0]
}

// cutOffReplica lasts until the servers have marked it, and holds have needed their renewals.
func cutOffReplica(r *run) {
	reconnect := r.network.isolate(r.hotReplica().ip, r.neighbour().ip)
	defer reconnect()
	r.note("the zone is cut off")
	r.worstMoment()
	r.pause(interruption)
}

// cutOffMaster has a further service in the master's zone. Its hold must end before the lock has a
// new owner, and it must get no lock from the master that was replaced.
func cutOffMaster(r *run) {
	master, ip := r.masterOf(0), r.network.newIP()
	replicas := r.replicasOf(master)
	inside, err := r.open("zone", config.Config{Servers: r.servers(), Dialer: dialerAt(ip).DialContext})
	require.NoError(r.t, err)
	outside, name := r.mustOpen("other-zone"), nameIn("zone", 0)
	first, err := rlock.New(inside, name).Lock(r.t.Context())
	require.NoError(r.t, err)

	reconnect := r.network.isolate(ip, master.ip, r.neighbour().ip)
	defer reconnect()
	r.note("the zone is cut off")
	r.awaitPromotion(replicas...)
	r.worstMoment()

	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	var second *redlatch.Hold
	r.await("the lock of the service that is cut off", func() (err error) {
		second, err = rlock.New(outside, name).Lock(ctx)
		return err
	})
	require.ErrorIs(r.t, first.Err(), redlatch.ErrLost, "the lock has two owners")
	r.called(noCall, "Unlock", second.Unlock(ctx))
	_, err = rlock.New(inside, nameIn("zone-free", 0)).TryLock(ctx)
	require.Error(r.t, err, "the replaced master has granted a lock")
}

// listed is how many of the present servers a sentinel has in a table. Nobody resets it in
// Kubernetes, so it also lists each address that a pod once had.
func (n *server) listed(table string, present []*server) (count int) {
	for _, entry := range n.Do(n.site.t, "SENTINEL", table, masterName).List() {
		about := entry.Map()
		if slices.ContainsFunc(present, func(s *server) bool { return s.ip == about["ip"] && s.port == about["port"] }) {
			count++
		}
	}
	return count
}
