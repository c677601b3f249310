package main

import (
	"strconv"
	"strings"
)

// selection has the topics that each cell runs, in both directions if a topic has two. For each
// kind of lock, they show that Go and Java exclude and wake each other. The others are about what
// has differed between releases.
var selection = []string{
	"plain: exclusion",
	"plain: hold counts",
	"plain: a waiter is woken by the message",
	"plain: a waiter is woken each time",
	"plain: a lease ends and lets the waiter in",
	"plain: the watchdog keeps the other out",
	"plain: force-unlock wakes the waiter",
	"spin: exclusion",
	"fair: exclusion",
	"fair: hold counts",
	"fair: a waiter is woken by the message",
	"fair: waiters of both languages enter in the order of arrival",
	"fair: a waiter that gives up leaves the queue",
	"write: exclusion",
	"write: hold counts",
	"write: a name mapper gives the same key",
	"write then read: a waiter is woken by the message",
	"read then write: a waiter is woken by the message",
	"read then write: the watchdog renews an owner that entered twice",
	"read: readers of both languages enter together",
	"fenced: exclusion",
	"fenced: a waiter is woken by the message",
	"fenced: tokens grow over both languages",
	"non-reentrant: exclusion",
	"non-reentrant fair: exclusion",
	"multi: exclusion",
	"multi: members of all kinds",
	"grouped: values in common exclude, others do not",
	"grouped: a waiter is woken by the message",
	"all kinds: random programs leave the same state",
	"semaphore: exclusion at 3 permits",
	"semaphore: a waiter is woken by the message",
	"semaphore: a release in Go serves a waiter for 1 behind a waiter for 2",
	"semaphore: a release in Go serves three asynchronous waiters",
	"semaphore: a release in Go costs a waiter that it can't serve few attempts",
	"semaphore: random programs leave the same state",
	"expirable: exclusion at 3 permits",
	"expirable: a waiter is woken by the message",
	"expirable: a waiter for several gets them together",
	"expirable: a lease ends and lets the waiter in",
	"expirable: the watchdog keeps a permit beside a JVM that sweeps",
	"expirable: the other side renews and releases a permit by its id",
	"expirable: a name mapper gives the same keys",
	"expirable: a release in Go serves a waiter for 1 behind a waiter for 2",
	"expirable: random programs leave the same state",
	"latch: the last count wakes all waiters",
	"latch: Go wakes all asynchronous waiters",
	"latch: deleting it in Go wakes Java",
	"plain: a ticket keeps Java out until its hold ends",
	"fair: a ticket that is released wakes Java",
	"fair: a ticket resumed with a shorter lease lets Java in at its end",
	"expirable: a ticket resumed with a shorter lease lets Java in at its end",
}

// difference is something in which some releases of Redisson are known to differ.
type difference struct {
	name         string
	what         string
	reason       string   // empty if the releases say enough
	workaround   string   // also that nothing has to be done
	topics       []string // patterns of the topics that show it; none where the tests run with the workaround
	says         string   // what the failure of such a topic says; any other failure is not the known one
	from, before string   // the releases: from this one on, and before that one; "" is no bound
	topology     string   // "" is all
	absent       bool     // there is no such lock, so the topics are not run
	untried      bool     // no topic of the selection shows it
}

func (d *difference) concerns(c *cell) bool {
	return (d.topology == "" || d.topology == c.Topology) &&
		(d.from == "" || !older(c.Redisson, d.from)) && (d.before == "" || older(c.Redisson, d.before))
}

// older compares releases such as 3.9.1 and 3.16.8 by their numbers.
func older(release, than string) bool {
	a, b := strings.Split(release, "."), strings.Split(than, ".")
	for i := range min(len(a), len(b)) {
		x, _ := strconv.Atoi(a[i])
		y, _ := strconv.Atoi(b[i])
		if x != y {
			return x < y
		}
	}
	return len(a) < len(b)
}

// The comparison of random programs allows for "leases" and "read side", so no check shows them.
// Add a new difference at the end, because rows that -keep leaves refer to these by number.
var differences = []*difference{
	{
		name: "fenced",
		what: "There is no fenced lock.", before: "3.19.0", absent: true,
		workaround: "Use fenced locks in Go only, or upgrade Java.",
		topics:     []string{"fenced: .*", "multi: members of all kinds"},
	},
	{
		name: "grouped",
		what: "There is no grouped multi-lock.", before: "3.38.0", absent: true,
		workaround: "Use a multi-lock of plain locks.",
		topics:     []string{"grouped: .*"},
	},
	{
		name:   "non-reentrant",
		what:   "There are no non-reentrant locks.",
		before: "4.4.0", absent: true,
		workaround: "Use a plain or fair lock in Java; Go's `NonReentrant()` shares it.",
		topics:     []string{"non-reentrant: .*", "non-reentrant fair: .*"},
	},
	{
		name:       "write release",
		what:       "Releasing an expired write lock reports no error.",
		reason:     "Redisson treats the missing key as a successful release.",
		before:     "3.44.0",
		workaround: "In Java, check `isHeldByCurrentThread()` after your work, and always call `unlock()`. Go returns `ErrLost`.",
		topics:     []string{"write: hold counts"},
		says:       `Expected error with "not held by this owner" in chain but got nil`,
	},
	{
		name:   "read renewal",
		what:   "A re-entered Java reader loses the whole lock with its first release, once `lockWatchdogTimeout` has passed.",
		reason: "The watchdog does not renew the keys of its individual holds.",
		from:   "3.44.0", before: "4.0.0",
		workaround: "Do not re-enter, or upgrade Java.",
		topics:     []string{"read then write: the watchdog renews an owner that entered twice"},
		says:       "one hold is left",
	},
	{
		name:       "leases",
		before:     "4.9.0",
		what:       "An acquisition without a lease can inherit the lease of an earlier one.",
		reason:     "Threads share the lease of an `RLock` object until a full or failed release (details differ before 3.45.0).",
		workaround: "In Java, do not mix calls with and without a lease on one object. Go is not affected.",
	},
	{
		name:   "sharded",
		what:   "Messages use PUBLISH, even if the server supports SPUBLISH.",
		before: "3.22.0", topology: "cluster",
		workaround: "Set `PlainAndSharded`, as the matrix does. If no Java service runs a newer release, `ShardedSubscriptionOff` is enough.",
	},
	{
		name: "fair wait", untried: true, before: "3.46.0",
		what:       "`fairLockWaitTimeout` is fixed at 5 minutes.",
		workaround: "Leave `FairLockWaitTimeout` at its default.",
	},
	{
		name: "fair mapper", untried: true, before: "3.52.0",
		what:       "A fair lock's queue ignores the name mapper.",
		workaround: "Do not combine the two, or upgrade Java.",
	},
	{
		name: "read/write mapper", from: "3.15.4", before: "3.20.1",
		what:       "A name mapper is applied twice to the name of a read/write lock.",
		workaround: "Set `MapReadWriteTwice`.",
	},
	{
		name: "dead readers", untried: true, before: "4.4.0",
		what:       "A Java reader renews other readers' holds, even dead ones, and cuts longer leases to its `lockWatchdogTimeout`.",
		workaround: "Keep Go's read leases within that timeout. Writers must wait as long as that reader is running.",
	},
	{
		name: "latches", untried: true, from: "3.52.0", before: "4.3.0",
		what:       "Keys `redisson_unlock_latch:…` remain for up to 20 s after each release in Java.",
		reason:     "Redisson deletes them under the wrong name.",
		workaround: "Nothing: they expire.",
	},
	{
		name:       "read side",
		what:       "`readLock().isLocked()` is false while the owner of the write lock has the read lock, too.",
		reason:     "Redisson looks only at the mode.",
		before:     "3.24.0",
		workaround: "Nothing: exclusion is not affected.",
	},
	{
		name: "permit ids", before: "3.17.0",
		what:       "Neither language can renew or release the other's permits by id.",
		reason:     "Redisson stores the id as text.",
		workaround: "Release each permit in the language that took it. Exclusion and expiry are not affected.",
		topics:     []string{"expirable: the other side renews and releases a permit by its id"},
		says:       "the id of the other language is unknown",
	},
	{
		name: "permit mapper", before: "3.19.1",
		what:       "The sorted set of an expirable semaphore ignores the name mapper, so neither language frees the other's expired permits.",
		workaround: "Do not combine the two, or upgrade Java.",
		topics:     []string{"expirable: a name mapper gives the same keys"},
		says:       "the permits are not where Go has them",
	},
	{
		name: "several permits", before: "3.23.4", absent: true,
		what:       "An expirable semaphore grants only one permit per call.",
		workaround: "Nothing: Go can still take several.",
		// Before 3.17.0 the random programs can't run for the ids, too: they compare them as bytes.
		topics: []string{"expirable: .* behind a waiter for 2", "expirable: a waiter for several .*", "expirable: random programs .*"},
	},
	{
		name: "fair lease", before: "3.32.0",
		what:       "A Java waiter on a fair lock does not learn that `Resume` has shortened the lease. Without a release, it sleeps until the old lease ends.",
		workaround: "Give `Detach` a short lease, or limit the wait in Java.",
		topics:     []string{"fair: a ticket resumed with a shorter lease .*"},
		says:       "the waiter slept through the message",
	},
	{
		name: "latch waiters", before: "3.24.1",
		what:       "A countdown latch that opens wakes only one `awaitAsync()` in each JVM.",
		workaround: "Use `await()`, or upgrade Java.",
		topics:     []string{"latch: Go wakes all asynchronous waiters"},
		says:       "the waiter slept through the message",
	},
	{
		name: "several wake-ups", untried: true, from: "3.23.4", before: "3.51.0",
		what:       "A thread that waits for n expiring permits retries only after n messages. If n is at most 16, Go sends them within 0.25 s.",
		workaround: "If n is larger, give permits a lease short enough for Java to wait out, or upgrade Java.",
	},
	{
		name: "fair deadlines", untried: true, before: "4.9.0",
		what:       "A frozen waiter can block a fair lock for 5 minutes, and waiters can lose their places during a longer hold.",
		reason:     "Redisson neither renews a waiter's deadline, nor reads the deadlines that others renew.",
		workaround: "Limit the waits, or upgrade Java.",
	},
	{
		name: "read leases", untried: true, before: "4.9.0",
		what:       "A Java reader cuts the TTL of the whole lock to its `lockWatchdogTimeout`, so a longer read lease ends early if that reader dies.",
		workaround: "Keep Go's read leases within that timeout, or upgrade Java.",
	},
}
