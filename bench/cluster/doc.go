// Command cluster measures Redlatch, and then Redisson, with many locks that are held on a Redis
// Cluster, and with locks that are waited for while the master fails. `make bench-cluster` runs it.
// With -write it saves the raw results after each run, and writes its section of
// docs/benchmarks.md and bench/README.md; -render writes that section again.
//
//   - frozen: locks without a lease on three masters, one of which is stopped by SIGSTOP. How many
//     locks on the other two are lost, how short their TTLs become, and how many holders on the
//     frozen master are notified.
//   - failover: locks that are held and waited for when their master is killed, on a cluster and
//     below quick and slow sentinels. How many releases fail, what becomes of their locks, and how
//     soon after the new master the waiters have them.
//   - zone: free locks on 30 masters, before and after a third of all nodes is killed. How many
//     topology queries and connections a client costs, and how many calls fail. It is written to
//     the page only if it is the only run.
//   - 2ms, or another time: many locks without a lease, with round trips that take so much longer.
//     How many are lost, how long it takes to renew all once, and how much memory one takes.
//
// It prints each figure as FIGURE, name, side, value and unit, separated by tabs, and a table at
// the end. The smallest TTL is that of any check of all locks: every 250 ms with a frozen node,
// every 3.7 s with a delay. A round of renewals is the sum of the 5 ms intervals in which a server
// counted more PEXPIRE commands, so it is up to 5 ms too long for each group of locks that is
// renewed together; Redlatch has up to twenty. Memory per hold is the growth of the heap after a
// collection, divided by the number of locks; in the JVM it includes the names.
//
// It ends with status 1 when Redlatch misses what it promises: a lock is lost on a healthy node or
// under latency, or its holder is notified of a loss; a TTL on a healthy node falls below half the
// watchdog timeout; a holder on the frozen node is not notified; a waiter has no lock 2 s after
// there is a new master; renewing all locks at 2 ms takes more than 2 s.
package main
