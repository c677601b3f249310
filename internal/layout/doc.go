// Package layout decides, without I/O, where the masters are by what the servers say.
//
// # Evidence
//
// A layout changes on evidence only. Where evidence is missing the old one stays, and calls fail
// rather than go to a server that may be wrong. What follows from the answers is decided by
// functions without I/O, [Evidence.Next] and [Mastership.Next].
//
// Cluster. A slot belongs to the master that claims it with the highest configuration epoch, and
// its epoch never goes back. Within an epoch a master's own word counts more than that of others.
// Its word on its own address counts less, unless it was reached there.
//
// Sentinel. The master is the one that is named with the highest configuration epoch. In the same
// epoch another one needs a majority of the known sentinels. A new master must also say itself that
// it is one. All known sentinels are asked, however few are configured.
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
// The first layout is the one of the largest set of configured servers that know each other. Until
// a majority has answered, the client waits for the others, but no longer than Timeout. When two
// sets are equally large and name different masters, Open fails.
//
// What this can't see: until the next scan, a request can reach a stranger at the address
// of a master that has just died. A stranger at the address of the replicated master counts as that
// master after a restart, and the sentinels judge in the same way.
package layout
