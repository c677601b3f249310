// Package libraries has the lock libraries that are compared, and a floor: the same scripts as
// Redlatch sends, without a library around them. All do the same work behind one interface.
package libraries

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/bench/internal/writes"
)

// Library is a lock library, or a floor.
type Library struct {
	Name string
	// About says what the library is, for the report.
	About string
	// Module is the path of its Go module, whose version is in the report; empty for the others.
	Module string
	// Floor: this is no library, but the least that one could cost. It can't wait for a lock.
	Floor bool
	// JVM: it runs in a JVM, which needs some seconds to become fast.
	JVM bool
	// What it has: fair locks, waiters that a release wakes, and a check that a replica has the lock.
	Fair, Waits, Replicates bool

	// Requests takes free locks as the handlers of a service do. Nil: it is not measured.
	Requests Opener
	// Pairs has callers that lock and unlock, each by itself or all on one lock. Nil: it is not
	// measured.
	Pairs Opener
	// NoHandOff is Pairs without hand-offs within a client. Nil: the library has none.
	NoHandOff Opener
	// HandOff has two processes that pass one lock to each other. Nil: it is not measured.
	HandOff Opener
	// Sets has callers that draw several names for each section. Nil: it is not measured.
	Sets Opener
	// OfKind is like Sets for locks of one kind, and takes a single name without a multi-lock. Nil:
	// the library lacks these kinds.
	OfKind func(Kind) Opener
	// Nested has callers that enter their own free lock twice. Nil: the library has no re-entry.
	Nested Opener
	// Transfers has callers that take two free fenced locks, and read both tokens. Nil: the library
	// has no tokens.
	Transfers Opener
	// Writes has callers that change rows of Servers.SQL under locks. Nil: it is not measured.
	Writes Opener
	// Permits has callers that share a semaphore. Nil: the library has none.
	Permits Opener
	// Service handles the requests of an overload. Nil: it is not measured.
	Service ServiceOpener
	// Job opens a client for a single lock. Nil: it is not measured.
	Job Job
	// Footprint holds so many locks for a while. Nil: it is not measured.
	Footprint func(ctx context.Context, s Servers, holds int) (Footprint, error)
}

// Opener connects so many clients.
type Opener func(ctx context.Context, s Servers, clients int) (Client, error)

// Servers are where the locks are, as host:port.
type Servers struct {
	Master  string
	Replica string // must have each lock before its owner gets it; empty: there is none

	Cluster []string // the URLs of a cluster's masters, in place of Master; for Library.OfKind

	SQL writes.Target // for Library.Writes
}

// Client is a library that is connected to servers.
type Client interface {
	// Run puts the load on the servers. It fails when a lock or an unlock does.
	Run(ctx context.Context, load Load) (Outcome, error)
	Close(ctx context.Context) error
}

// All are the libraries, in the order of the report. Redisson runs in java.
func All(java *jvm.Lazy) []*Library {
	return []*Library{
		rueidisFloor, redlatchLibrary, shedWhenSlowLibrary, inTableLibrary, redissonLibrary(java),
		redsyncLibrary, redislockLibrary, rueidislockLibrary, forUpdateLibrary,
	}
}

// Choose finds libraries by their names, with commas between.
func Choose(all []*Library, names string) ([]*Library, error) {
	byName, known := make(map[string]*Library), make([]string, len(all))
	for i, l := range all {
		byName[l.Name], known[i] = l, l.Name
	}
	var chosen []*Library
	for name := range strings.SplitSeq(names, ",") {
		if byName[name] == nil {
			return nil, fmt.Errorf("there is no library %q; there are %s", name, strings.Join(known, ", "))
		}
		chosen = append(chosen, byName[name])
	}
	return chosen, nil
}

// client is one client of a library in this process.
type client struct {
	section func(name string, fair bool) section
	close   func() error
}

// inProcess opens clients that run in this process.
func inProcess(open func(ctx context.Context, s Servers) (client, error)) Opener {
	return func(ctx context.Context, s Servers, clients int) (Client, error) {
		var opened goClients
		for range clients {
			c, err := open(ctx, s)
			if err != nil {
				return nil, errors.Join(err, opened.Close(ctx))
			}
			opened = append(opened, c)
		}
		return opened, nil
	}
}

type goClients []client

func (g goClients) Run(ctx context.Context, load Load) (Outcome, error) {
	var sections []section
	for i, c := range g {
		for caller := range load.Callers {
			sections = append(sections, c.section(lockName(load, i, caller), load.Fair))
		}
	}
	return run(ctx, sections, load.Time)
}

func (g goClients) Close(context.Context) error {
	var errs []error
	for _, c := range g {
		errs = append(errs, c.close())
	}
	return errors.Join(errs...)
}
