package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
)

// comparison is one kind of work that the libraries do in turns.
type comparison struct {
	name  string // for the flag -cases, and in the raw results
	title string // on the page
	table string // of the page; empty: that of shared locks
	// code is the same for comparisons that run the same code in the JVM. Only the first of them
	// needs the whole warm-up.
	code    string
	clients int                                         // of each library; 0 is one
	open    func(l *libraries.Library) libraries.Opener // nil: Library.Pairs
	load    libraries.Load                              // without a time: that of the command line
	// replicated: there is a replica, and it must have each lock before its owner gets it.
	replicated bool
	// distant: a proxy makes each round trip as long as roundTrip, also that to the replica.
	distant bool
	// clustered: the servers are a cluster, which is distant too.
	clustered bool
	// sql is the database of a whole write, which is as distant as Redis; nil for other work.
	sql *sqlStack
	// computing is the number of goroutines that compete with the library for one processor.
	computing int
	// rounds is the highest number of rounds; 0 is no limit.
	rounds int
	// long: the flag -short leaves it out.
	long bool
}

func handOff(l *libraries.Library) libraries.Opener  { return l.HandOff }
func requests(l *libraries.Library) libraries.Opener { return l.Requests }
func sets(l *libraries.Library) libraries.Opener     { return l.Sets }
func permits(l *libraries.Library) libraries.Opener  { return l.Permits }

func nested(l *libraries.Library) libraries.Opener    { return l.Nested }
func transfers(l *libraries.Library) libraries.Opener { return l.Transfers }

// noHandOff falls back to Pairs for the floor, and for libraries that have no hand-offs.
func noHandOff(l *libraries.Library) libraries.Opener {
	if l.NoHandOff == nil {
		return l.Pairs
	}
	return l.NoHandOff
}

// requestsInGo is for a busy process: goroutines do not compete with a JVM's threads.
func requestsInGo(l *libraries.Library) libraries.Opener {
	if l.JVM {
		return nil
	}
	return l.Requests
}

// comparisons are all, in the order of the report.
var comparisons = slices.Concat([]*comparison{
	{
		name: "requests of 1 caller", title: "1 caller", table: "requests", code: "free",
		open: requests, load: libraries.Load{Callers: 1},
	},
	{
		name: "requests of 8 callers", title: "8 callers", table: "requests", code: "free",
		open: requests, load: libraries.Load{Callers: 8},
	},
	{
		name: "requests of 64 callers", title: "64 callers", table: "requests", code: "free",
		open: requests, load: libraries.Load{Callers: 64},
	},
	{
		name: "requests of 512 callers", title: "512 callers", table: "requests", code: "free",
		open: requests, load: libraries.Load{Callers: 512, Time: time.Second}, rounds: 7,
	},
	{
		name: "requests of 64 with a replica", title: "64 callers, a replica confirms", table: "requests", code: "replica",
		open: requests, load: libraries.Load{Callers: 64}, replicated: true,
	},
	distantReplica(30), distantReplica(500),
	{
		name: "latency in a busy process", title: "busy process, 100 requests/s", table: "latency", code: "free",
		open: requestsInGo, load: libraries.Load{Rate: 100, Time: 2 * time.Second}, computing: busyGoroutines, rounds: 3,
	},
	twoAcquisitions("a nested call", nested), twoAcquisitions("a fenced transfer", transfers),
	{
		name: "one lock for 16 callers", title: "lock, 16 callers", code: "busy",
		load: libraries.Load{Callers: 16, OneLock: true},
	},
	{
		name: "one lock for 16 with NoHandOff", title: "lock, 16 callers, `NoHandOff`", code: "busy",
		open: noHandOff, load: libraries.Load{Callers: 16, OneLock: true},
	},
	{
		name: "one lock for 4 clients with 4 callers", title: "lock, 4 clients × 4 callers", code: "busy",
		clients: 4, load: libraries.Load{Callers: 4, OneLock: true},
	},
	{
		name: "one fair lock for 16 callers", title: "fair lock, 16 callers", code: "fair",
		load: libraries.Load{Callers: 16, OneLock: true, Fair: true},
	},
	{
		name: "one fair lock for 256 callers", title: "fair lock, 256 callers", code: "fair",
		load: libraries.Load{Callers: 256, OneLock: true, Fair: true, Time: 3 * time.Second}, rounds: 3, long: true,
	},
	{
		name: "hand-off between processes", title: "lock, from one process to another", code: "processes",
		open: handOff, load: libraries.Load{Time: 500 * time.Millisecond},
	},
	{
		name: "64 expiring permits for 64 callers", title: "expirable semaphore, 64 permits, 64 callers", code: "expirable",
		open: permits, load: libraries.Load{Callers: 64, Permits: 64, Expiring: true},
	},
	{
		name: "64 plain permits for 64 callers", title: "semaphore, 64 permits, 64 callers", code: "semaphore",
		open: permits, load: libraries.Load{Callers: 64, Permits: 64},
	},
	freeSets(2), freeSets(20),
	busySets(2, 1000, "accounts", 1), busySets(2, 20, "accounts", 1), busySets(20, 1000, "articles", 1),
	busySets(2, 20, "accounts", 16), busySets(20, 1000, "articles", 16),
}, wholeWrites(), kindsOnACluster())

// setsName begins the names of the comparisons that lock several names at once.
const setsName = "sets of "

// busyGoroutines compute in a busy process.
const busyGoroutines = 10

// roundTrip is that of a distant server.
const roundTrip = 2500 * time.Microsecond

// distantReplica has so many requests a second, whose locks a replica confirms.
func distantReplica(rate int) *comparison {
	return &comparison{
		name:  fmt.Sprintf("latency with a replica at %d a second", rate),
		title: fmt.Sprintf("replica, %d requests/s", rate), table: "latency", code: "replica",
		open: requests, load: libraries.Load{Rate: rate, Time: time.Second}, replicated: true, distant: true, rounds: 5,
	}
}

// twoAcquisitions has one caller whose sections lock twice, with a distant replica.
func twoAcquisitions(title string, open func(*libraries.Library) libraries.Opener) *comparison {
	return &comparison{
		name: title + " with a replica", title: title, table: "two", code: title,
		open: open, load: libraries.Load{Callers: 1, Time: 2 * time.Second}, replicated: true, distant: true, rounds: 3,
	}
}

// freeSets has one caller that locks the same names again and again. A turn lasts for more than a
// second, because Redlatch then leaves a pause to other waiters.
func freeSets(names int) *comparison {
	title := fmt.Sprintf("1 caller, %d free names", names)
	return &comparison{
		name: setsName + title, title: title, table: "sets", code: "sets", open: sets, distant: true, rounds: 3,
		load: libraries.Load{Callers: 1, Names: names, Among: names, Time: 1200 * time.Millisecond},
	}
}

// busySets has 16 callers that draw their names at random.
func busySets(names, among int, things string, clients int) *comparison {
	title := fmt.Sprintf("%d of %d %s", names, among, things)
	if clients > 1 {
		title += ", a client for each caller"
	}
	return &comparison{
		name: setsName + title, title: title, table: "sets", code: "sets", open: sets, distant: true, rounds: 3, clients: clients,
		load: libraries.Load{Callers: 16 / clients, Names: names, Among: among, Work: 5 * time.Millisecond, Time: time.Second},
	}
}

// renewalName is what the flag -cases calls the measurement of many permits that are held.
const renewalName = "renewal of permits"

// footprintName is what the flag -cases calls the measurement of many locks that are held.
const footprintName = "holds"

// chosen are the comparisons whose names contain one of the words.
func chosen(words string, short bool) []*comparison {
	return slices.DeleteFunc(slices.Clone(comparisons), func(c *comparison) bool {
		return !contains(c.name, words) || c.long && short
	})
}

// contains says whether a name has one of the words. Commas separate them. An empty list matches
// every name.
func contains(name, words string) bool {
	return slices.ContainsFunc(strings.Split(words, ","), func(word string) bool { return strings.Contains(name, word) })
}

// opener is nil for a library that takes no part.
func (c *comparison) opener(l *libraries.Library) libraries.Opener {
	switch {
	case c.replicated && !l.Replicates,
		c.load.Fair && !l.Fair && !l.Floor,
		c.load.Rate > 0 && l.Floor:
		return nil
	case c.open != nil:
		return c.open(l)
	default:
		return l.Pairs
	}
}
