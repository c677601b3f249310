// Package topology knows where the masters are, and takes each request to the one that serves its
// lock. Package conn has the connections, and package layout decides what follows from the answers
// of the servers. Package replication decides whether a write counts.
//
// # Layout
//
// A layout says which node serves a slot: one master for all slots, or, on a cluster, one for each
// of the 16384. It is a value that is replaced and never changed, so a request reads it without a
// lock. Requests follow MOVED and ASK by themselves, and tell the refresher that the layout is out
// of date.
//
// The refresher is one goroutine that asks the servers where the masters are: every scan interval,
// and at short intervals for a while after a request met trouble. A request of which nothing ran
// waits for its next answer, and goes on if that names another master. So does one that was queued.
//
// # One address
//
// A [Node] is one server process, and an address is only the way to ask who the master is. Single,
// Primary, MasterSlave and each address of Replicated follow the same three rules:
//
//  1. Each new connection learns whom it has reached (identify). A node uses only connections to
//     its own process (admit).
//  2. On any doubt, a new connection asks the address again (check). Doubts are a write that
//     is refused for the server's state, a missing replica, a broken or silent connection, a name
//     that resolves elsewhere, and no master among the nodes. Except with Single, the address is
//     also asked once a minute without a doubt (checkRegularly).
//  3. A promoted replica that answers there replaces the whole node (succeed). Any other master is
//     a rival, and does so only if the node's process is gone, or the address leads only to the
//     rival. [layout.Encounter.Judge] decides that without I/O.
//
// The servers of sentinels and of a cluster follow rule 1, and are known by their hosts.
//
// # Messages
//
// On a cluster each master is asked whether it knows sharded messages, since the nodes can be of
// different versions. Its answer decides how the messages of its slots are published and listened
// to. A cluster of one shard also serves clients that take it for a single server. So there,
// messages travel both ways if the server allows it, whatever the configured mode.
//
// # Trouble
//
// Every request has its own bound, and none is sent a second time here unless the server said that
// it ran nothing, as by MOVED, TRYAGAIN or NOSCRIPT. All else is for the engine to settle.
package topology
