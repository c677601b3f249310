// Package replication decides whether a write at a master counts, which means that the client may
// rely on it. A replica can be promoted while the old master still accepts writes. The client can't
// see why a replica is missing, because a stopped server, a firewall and a partition look alike. So
// it checks two other things: that the server is still the master, and that enough replicas have
// the write.
//
// # Terms
//
//   - A voter is a sentinel, or a master of a cluster. A voter backs a master if it has recently
//     heard from that master.
//   - A peer is a server that should be a replica, according to the config or the voters.
//   - The replica list has the replicas that the master itself reports in INFO. A tool that
//     announces no port is no replica, and its acknowledgements do not count ([layout.IsTool]).
//   - A copy is an acknowledgement from a replica that could be promoted.
//   - A query is one request to a voter or a peer. A poll is a set of queries to voters. A round
//     is a poll together with queries to the peers of one master.
//   - The cutoff says how recent votes and rounds must be. It moves when a replica goes missing.
//
// # Is this still the master?
//
// Every grant and every renewal needs this check. Only the [tracker] decides it, without I/O:
//
//	alone ── a replica joins ──► complete ◄── all acknowledge again, in any state
//	                                │ a replica does not acknowledge
//	                                ▼
//	replaced ◄── a server ────── unbacked ─── half of the voters have ──► backed
//	             reports a          ▲         heard from the master since   │
//	             failover           └──── the votes expire, or another ─────┘
//	                                      replica goes missing
//
// A write passes if the master is alone, complete or backed, and waits while the master is
// unbacked. Half of the voters are enough: an automatic failover needs a majority of voters that
// reach each other, so at least one voter of that half would know of it.
//
// The client also queries the peers, but only to detect a forced promotion. While a peer's last
// reply says that it is promoted, acknowledgements can't make the master complete. That lasts for
// twice Timeout at most.
//
// Without voters, the peers are the only evidence. A client that knows only one address has no
// peers either. Its grants therefore pause for twice Timeout after any replica has gone missing,
// while the client checks where the address leads. At a restarted master, the replicas of the
// previous master count as missing ([Master.Inherit]).
//
// One [Poller] queries the voters for all masters of a client. After a replica has gone missing, it
// queries all voters. While the replica stays away, it queries a cluster's voters in rotation. When
// a voter stops backing a master, the Poller queries all voters again.
//
// # How long the client waits
//
// With the default settings, the client waits 0.5 s for a report of a failover, and asks again
// after a second. When a replica has just gone missing, a grant gives the voters a sixth of Timeout
// if that is longer, up to a third of LockWatchdogTimeout. Time in which the client's process
// stalls does not count. A renewal waits for 0.75 s or a ninth of LockWatchdogTimeout at most.
//
// In a cluster, a new client's first lock at a master waits 0.5 s for a silent replica, and up to
// 0.2 s if several masters lack their replicas.
//
// A promoted replica that nobody names as the master stops grants for twice Timeout, and renewals
// for 6 s at most, even if that replica falls silent. After that time it counts as taken out on
// purpose.
//
// A master needs the votes for an hour (repl-backlog-ttl) after its last replica or backup has
// left. Redis 8.8 also keeps that backlog after it has given away a slot by an atomic move, so a
// master that never had replicas then needs the votes too.
//
// The pause without voters has these details. The wait for the missing replica can add one
// SlavesSyncTimeout. A new replica that needs seconds to catch up after its first sync counts as
// missing. A new client begins no pause for a replica that has been silent for longer than the
// pause.
//
// # Are there enough copies?
//
// A grant needs one copy as long as the master hears from any replica. Without voters, grants also
// wait for a silent replica, for twice Timeout. With SyncedSlavesAtLeast, every write needs the
// configured number. The [replicaSet] works out which replicas could be promoted.
//
// # What the checks miss
//
// docs/two-owners.md lists these cases for users. Here is why each of them passes.
//
//   - A backup that copies the master by replication, and announces a port, looks like a replica.
//     Only voters tell the two apart, and not in the client's first 5 s, or for 5 s after the
//     backup has connected. Nor do they until a scan shows a priority of 0, which the sentinels
//     learn anew after each failover. A tool without a port can pass only in its own first 5 s.
//   - In a cluster, a backup also passes for a replica while the cluster lists no replica of the
//     master, or if the replicas have other addresses in INFO than in CLUSTER NODES. The same holds
//     if the replica had left before the client's first lock at that master, until a scan shows
//     that the master flags that replica as failing.
//   - A cluster's replica that returns at a new address looks like a backup until the next scan.
//     Beside a real backup, grants then need no copy.
//   - If a server lists all replicas with the offset 0, a replica that has just connected seems to
//     be in its first sync. That ends the pause, and grants need no copy. A new client can't tell
//     either, so just after a replica was cut off, its first grant can pass without a copy or a
//     pause.
//   - The client goes on, and asks nobody, while all replicas that it expects acknowledge. It does
//     not expect a replica that had left earlier, or that no sentinel announces. If such a replica
//     is promoted, the client goes on until a scan names the new master. A replica that hangs when
//     a partition begins can keep acknowledging the old master's writes afterwards.
//   - WAIT returns only a number. So a replica that joined under 5 s earlier can acknowledge in
//     place of the promoted replica: behind one address, in a cluster, or if no sentinel announces
//     the newcomer. Behind one address, the client can also miss the promotion of so new a replica.
//   - A vote is trusted for 3 s, so a faster failover goes unnoticed. In a large cluster, the
//     rotation can miss a takeover until the earlier votes expire.
//   - A server that was late before, or that the sentinels take for dead, gets only 20 ms to report
//     a failover.
//   - Dragonfly's lag counts records and not seconds, so Primary misjudges its replicas.
//
// # Refused commands
//
// Both checks need WAIT and INFO. While a refusal of either command is doubted, no batch is sent,
// and the voters decide whether renewals count. Once the refusal is believed, writes pass without
// the checks ([Master.Unchecked]) until a probe succeeds. Package refusal has the rule. Even then
// no write passes once a scan has shown the master's successor ([Master.FailIfReplaced]).
//
// After a running client has lost the right to a command, the doubt lasts for 10 s from the first
// refusal that the client meets. The client doubts only once for a whole cluster.
//
// # Batches
//
// Writes that replicas must acknowledge use the server's exclusive connection. Whenever that
// connection is free, all queued writes are sent as a batch: one pipeline that ends with WAIT.
//
// That WAIT also covers earlier writes on other connections. So a renewal is sent first and judged
// afterwards ([Master.AwaitRenewalVerdict]), and a release need not wait at all ([Master.Guard]).
// WAIT needs a write on its own connection, so these cases queue a dummy write to an unused key.
//
// Batches never wait for voters. A separate goroutine runs the rounds, while writes need them.
package replication
