// Package topology finds the masters, and sends each request to the master that serves its lock.
// Package conn owns the connections. Package layout interprets the servers' replies, without I/O.
// Package replication decides whether a write is safe from a failover.
//
// # Finding the masters
//
// A layout (type routes) says which node serves each of a cluster's 16384 hash slots. Outside a
// cluster, one master serves all keys. A layout is immutable and is replaced as a whole, so
// requests read it without a mutex.
//
// A scan queries the servers once for the current layout. The first scan begins with the seeds,
// which are the configured addresses. The discovery interface has an implementation for each way
// to scan: clusterDiscovery, sentinelDiscovery and replicatedDiscovery. The other modes have one
// address for the master, and do not scan.
//
// The refresher is the goroutine that runs the scans and installs their layouts. It scans every
// ScanInterval, once after a MOVED reply, and at short intervals for a while after a failure.
//
// [Send] follows MOVED and ASK without waiting for a scan. If a request could not be sent, or was
// refused because the layout is out of date, Send waits for the next scan. It resends the request
// if that scan finds another master. Requests that were queued for the old master are resent too.
//
// So each client usually sends one CLUSTER NODES a second to a cluster, or five commands a second
// to each sentinel. While replicas are missing, the polls of package replication raise that to 15
// for each sentinel, and to seven for a cluster, or 0.3 for each master above 23 masters. A
// cluster's failover triples that rate for about a minute. A master that misses a replica also gets
// an INFO with each acquisition, and with each check of the releases.
//
// # One address
//
// A [Node] is one server process, but its address can lead to another process later. Each node has
// an addressMonitor to detect that change. The modes Single, Primary and MasterSlave, and each
// address of Replicated, follow three rules:
//
//  1. Each new connection identifies its server (Node.identify). A node uses only connections to
//     its own process (Node.admitConnection).
//  2. After a check request, the monitor opens a new connection to find out where the address leads
//     (addressMonitor.check). These events cause a check: a server refuses writes, a replica is
//     missing, a connection is broken or silent, the host name resolves to other hosts, or no node
//     is a master. Except at a lone server, the monitor also checks once a minute. With TLS, a
//     requested check can be postponed, or wait longer (addressMonitor.plan).
//  3. If the address leads to a promoted replica, that server is the successor, and a new node
//     replaces the old node (Topology.replaceNode). Any other master is called a rival. A rival
//     replaces the node only if the node's process is gone, or if the address keeps leading only
//     to the rival. [layout.Encounter.Judge] makes this decision.
//
// With Single, the server counts as lone until it shows a replica ([Topology.Replicates]). From
// then on, Single acts as Primary. A new node whose process may have lost the locks grants nothing
// at first ([NewGrant]).
//
// With sentinels or a cluster, nodes follow rule 1, and the host identifies the server.
//
// # What these rules miss
//
// docs/two-owners.md lists these cases for users. Here is why each of them passes.
//
//   - If an address has led only to a rival for 30 s, a running client leaves its working master,
//     because new clients are at the rival already. With slow TLS handshakes, more clients move
//     there.
//   - If an old master restarts as a master while the address still leads there, a new client locks
//     there. Running clients do so only if that master was demoted before its restart, or has
//     restarted twice.
//   - The client tells a restarted replica from a restored server by the replication bytes in INFO
//     stats. These stay 0 until a quiet master's next ping, and some servers hide them. So
//     operators must wait 10 s before they promote a restarted replica.
//   - If the address moves after the pause of package replication, slow TLS handshakes keep the
//     client at the old master up to 2 s longer.
//   - If two replicas are promoted, clients with Replicated can choose different masters, and those
//     with MasterSlave stay at the configured master.
//   - A master can become a replica and be promoted again between two scans of a cluster, or while
//     the client reaches no other master. The client then sees no failover, so a holder notices a
//     lost lock only as it notices a deleted one.
//   - Without the right to INFO, Single looks for replicas only at Open. If WAIT is forbidden too,
//     Single finds no replica.
//
// # Pub/sub
//
// The nodes of a cluster can run different versions, so pubSubSupport tests each master for sharded
// pub/sub. The result decides how the client publishes and subscribes in that master's slots.
// Other clients may treat a cluster of one shard as a single server. In such a cluster, this client
// therefore uses both plain and sharded pub/sub, if the server allows both and sharded pub/sub is
// not switched off.
//
// # Failures
//
// Every request has its own timeout. This package resends a lock's request only if the request
// certainly did not run, as after MOVED, TRYAGAIN or NOSCRIPT. Package engine resolves the requests
// whose outcome is unknown.
//
// Once the client has found a new master, even a TryLock without a wait gets a free lock there at
// once. If that master lacks a held lock, the holder notices at once, or up to 6 s later if a
// request fails.
//
// # Tests
//
// Most tests of this package are in test/failover (masters, slots and addresses that change),
// test/open (connecting) and test/sim (partitions). The long runs in test/maintenance cover planned
// work on real servers.
package topology
