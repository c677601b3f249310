// Package topology knows where the masters are, and takes each request to the one that serves its
// lock.
//
// # Layout
//
// A layout says which node serves a slot: one master for all slots, or, on a cluster, one for each
// of the 16384. It is a value that is replaced and never changed, so a request reads it without a
// lock. Requests follow MOVED and ASK by themselves, and tell the follower that the layout is out
// of date.
//
// The follower is one goroutine that asks the servers where the masters are: every scan interval,
// and at short intervals for a while after a request met trouble. A request of which nothing ran
// waits for its next answer, and goes on if that names another master. So does one that was queued.
//
// # Evidence
//
// A layout changes on evidence only. Where evidence is missing the old one stays, and calls fail
// rather than go to a server that may be wrong. What follows from the answers is decided by
// functions without I/O, evidence.next and mastership.next.
//
// Cluster. A slot belongs to the master that claims it with the highest configuration epoch, and
// its epoch never goes back. Within an epoch a master's own word counts more than that of others.
//
// Sentinel. The master is the one that is named with the highest configuration epoch. In the same
// epoch another one needs a majority of the known sentinels. A new master must also say itself that
// it is one.
//
// Replicated. The master stays until it says that it is a replica, or has not answered for Timeout.
// Then a server that has replicated its data takes its place; any other one must wait until the
// master has been in doubt for LockWatchdogTimeout. A master that most of the configured servers
// replicate is taken in any case.
//
// Evidence ends. When the answers alone have spoken for another layout for LockWatchdogTimeout, the
// client takes that one, as a new client would: epochs can be reset, and slots given away by hand.
// By then every lease that the watchdog kept has ended, so no lock has two holders. This needs a
// majority of the sentinels, since a stale one leads to a master that still writes. Below sentinels
// nobody waits if the old master says that it is a replica.
//
// Servers are known by their ids and not by their addresses, since an address can be reused. A
// cluster's node or a sentinel is believed when it names most of the masters in force, or most of
// the known servers, or mostly known ones. Anybody else changes nothing, and serves nothing: a new
// connection to a stranger is closed, and the slots of a master at whose address one answers have
// no master, until the cluster says where it is. Strangers are taken after the same time as above,
// if they are a majority of the configured servers and no known one names a master.
//
// The first layout is the one of the largest group of configured servers that know each other.
// Until a majority has answered, the client waits for the others, but no longer than Timeout. When
// two groups are equally large and name different masters, Open fails.
//
// What this can't see: until the follower has asked, a request can reach a stranger at the address
// of a master that has just died. A stranger at the address of the replicated master counts as that
// master after a restart, and the sentinels judge in the same way.
//
// # Fixed address
//
// A single server and a master/slave pair have one address. Nobody is asked for the layout. The
// client connects anew when the server refuses to write, since the address may lead to another one
// by then. The name is looked up again now and then, see watchName.
//
// # Messages
//
// On a cluster each master is asked whether it knows sharded messages, since the nodes can be of
// different versions. Its answer decides how the messages of its slots are published and listened
// to. A cluster of one shard also serves clients that take it for a single server. So there,
// messages travel both ways if the server allows it, whatever the configured mode.
//
// # Node
//
// A node is one server, with connections of its own: one that many requests share, one for a
// request that comes alone, one for messages (two where there are plain and sharded channels), one
// for what replicas must acknowledge. A node that is slow or dead delays only those who ask for its
// own slots.
//
// All of them lead to the host that the connection for requests has reached, also when the server's
// name has moved since: a lock must not be taken on one server and released on another. When that
// connection is made anew, and the name leads elsewhere, the others follow it. With a fixed
// address, a new node takes the place of the old one.
//
// One connection can die without a word while its server is well. So when a server that was asked
// is silent for a while, a second connection is made beside the first, and takes its place
// as soon as the server answers there. If it does not, the server itself is silent: then requests
// fail at once, and have sent nothing. So does a request that finds no free seat among very many
// on one connection.
//
// A connection is suspect after the process was frozen, and after another one to its server broke.
// Then a request gets a new one, if the server takes any. The first request after an idle time does
// not wait for its timeout on a connection that another has replaced.
//
// A connection also ends when the server breaks the protocol: before rueidis reads a reply of an
// impossible size, or one that nobody asked for, which would end the process.
//
// # Replication
//
// What replicas must acknowledge goes over a connection that carries nothing else. Whatever stands
// in the queue when that is free goes out in one pipeline with WAIT at its end (group commit),
// since WAIT covers all that was written before it. Where there are no replicas, or the server
// refuses to ask them, requests go over the connection that all share.
//
// That WAIT also covers what others wrote before, over any connection. So a release need not wait,
// and is repeated if the master dies before replicas have it ([Node.GuardReplication]); and a
// renewal can wait for replicas ([Node.AwaitReplicas]). When no grant comes along, a write that
// nobody needs takes its place.
//
// # Missing replicas
//
// A replica that does not acknowledge may have been promoted, while the old master goes on. So a
// write counts at once only if all replicas have it: those that the master has listed, and those on
// its roster, which the follower gets with the layout. One that the master still fills is excused.
// Otherwise the committer asks the sentinels, or the master for the cluster's view, and then each
// replica for its role. [absence.verdict] decides, without I/O:
//
//   - A failover is under way, or a replica continues the master's data as a master: the write does
//     not count. If nobody names that one for two Timeouts, it was taken out on purpose.
//   - A replica is silent, and no majority names the master: it does not count, since the client
//     may be on the wrong side of a partition. A silent one counts as down if a sentinel has marked
//     it that is in touch with a majority.
//   - Another replica has the write, or each one is stopped, marked as down, or not linked yet: it
//     counts. Where nobody marks replicas, one that is silent for two Timeouts counts as stopped.
//
// A replica can come and go between two calls of a quiet client. So the committer also asks when it
// counts no replica after a pause, at a master that keeps a backlog.
//
// A replica that was silent a moment ago is waited for only briefly, if another one has the write.
//
// An excuse lasts for a second. Meanwhile INFO travels behind each batch, and shows when a further
// replica leaves. While a write is known not to count, it is not sent. All this holds for guarded
// releases, too: they stay guarded, and are repeated at the next master. A renewal that must not
// wait so long only rules out the first case ([Node.RuleOutFailover]).
//
// # Trouble
//
// Every request has its own bound, and none is sent a second time here unless the server said that
// it ran nothing, as by MOVED, TRYAGAIN or NOSCRIPT. All else is for the engine to settle.
package topology
