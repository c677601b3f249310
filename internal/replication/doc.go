// Package replication decides whether a write at a master counts. A replica can be promoted while
// the old master goes on, and a client can't see why a replica is missing: a stopped server, a
// firewall and a partition look alike. So it asks two other questions.
//
// # Is this still the master?
//
// Each write that gives or prolongs trust needs a yes. The [tracker] alone answers, without I/O:
//
//	alone ── a replica joins ──► complete ◄── all acknowledge again, in any state
//	                                │ a replica does not acknowledge
//	                                ▼
//	replaced ◄── somebody ────── doubted ── half of the voters have ──► backed
//	             reports a          ▲       heard from the master since   │
//	             failover           └── their answers grow old, or a ─────┘
//	                                    further replica goes missing
//
// A write counts if the master is alone, complete or backed. It waits while the master is doubted.
// The voters are the sentinels, or the masters of a cluster. An automatic failover needs a majority
// of them that reach each other, so it can't happen out of sight of a backing half. The replicas
// are asked too, but only to find a forced promotion. Without voters, that is all there is to ask.
// Behind one address nobody can be asked, so grants pause for twice Timeout after any replica has
// gone missing, while the client checks where the address leads. A restarted master misses the
// replicas of the master before it ([Master.Inherit]). While a replica's last answer is that it is
// promoted, no acknowledgements make the master complete, for twice Timeout at most.
//
// One [Poller] queries the voters for all masters of a client. After a replica has gone missing, it
// queries all voters. While the replica stays away, it queries a cluster's voters in rotation.
//
// # Are there enough copies?
//
// A grant needs one replica while the master hears from one. Without voters, it waits for a silent
// one for twice Timeout. SyncedSlavesAtLeast demands its number of every write. The [replicaSet]
// counts only replicas that could be promoted.
//
// # Group commit
//
// What replicas must acknowledge goes over a connection that carries nothing else. Whatever is
// queued when that is free goes out in one pipeline with WAIT at its end. That WAIT also covers
// what was written before over other connections. So a renewal is confirmed afterwards
// ([Master.Confirm]), and a release need not wait at all ([Master.Guard]). Nobody asks the voters
// on that connection: a goroutine of its own does, as long as writes need their answers.
package replication
