package session

import (
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/topology"
)

// A master counts as overloaded when a call fails after waiting at least failedAfter for a credit,
// or when any call waits at least delayedAfter. A burst of calls at a healthy server waits less.
const (
	failedAfter  = 100 * time.Millisecond
	delayedAfter = time.Second
)

// overloads logs one line when calls start to queue up for a master's credits, and another line
// when the queueing has stopped.
type overloads struct {
	session *Session

	mu   sync.Mutex
	open map[*topology.Node]*overload // the current overloads by master; guarded by mu
}

// overload collects the figures for the log line at the end of one master's overload.
type overload struct {
	began   clock.Instant // when the first long wait for a credit started
	last    clock.Instant // when the latest wait for a credit finished
	delayed int           // number of waits that did not fail with errServerSlow
	failed  int           // number of waits that failed with errServerSlow
}

// recordWait records a finished wait for a credit, and logs the start of an overload if the wait
// was long. failed is true if the call gave up because the server was slow.
func (a *overloads) recordWait(master *topology.Node, waitBegan clock.Instant, failed bool) {
	now := a.session.Now()
	waited := now.Sub(waitBegan)
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.open[master]
	if o == nil {
		longWait := waited >= delayedAfter || (failed && waited >= failedAfter)
		if !longWait {
			return
		}
		// A server that sent no reply during the whole wait has an outage, not an overload.
		if master.Window.LastReply() <= waitBegan {
			return
		}
		o = &overload{began: waitBegan}
		a.open[master] = o
		a.session.Log.Warn("a server is overloaded; new calls wait in the client, and some may end there",
			"server", master.Address())
		Notify(a.session.Outages.begun)
	}
	o.last = now
	if failed {
		o.failed++
	} else {
		o.delayed++
	}
}

// review logs and removes the overloads that are over. It reports whether any overload remains.
func (a *overloads) review() (remaining bool) {
	now := a.session.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	for master, o := range a.open {
		calm := now.Sub(o.last) >= overAfter && master.Window.Waiting() == 0
		// That no call waits to send its request proves no recovery, because calls also give up when the
		// server freezes. So the master must have replied since a call was last delayed, or have been
		// replaced.
		recovered := master.Window.LastReply() >= o.last || !slices.Contains(a.session.Servers.Masters(), master)
		if calm && recovered {
			a.session.Log.Info("an overload is over", "server", master.Address(),
				"lasted", o.last.Sub(o.began).Round(time.Millisecond), "delayed_calls", o.delayed, "failed_calls", o.failed)
			delete(a.open, master)
		}
	}
	return len(a.open) > 0
}
