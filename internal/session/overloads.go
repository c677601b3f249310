package session

import (
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/topology"
)

// A wait for a credit is a sign of overload if the call has failed after failedAfter, or has waited
// for delayedAfter. A burst of calls at a healthy server waits less.
const (
	failedAfter  = 100 * time.Millisecond
	delayedAfter = time.Second
)

// overloads logs when calls begin to queue up for a master, and when that has ended.
type overloads struct {
	session *Session

	mu   sync.Mutex
	open map[*topology.Node]*overload // guarded by mu
}

// overload counts the waits for one master's credits.
type overload struct {
	began, last     clock.Instant
	delayed, failed int
}

// note records the end of a wait for a credit. failed says that the call has ended without one.
func (a *overloads) note(master *topology.Node, waitBegan clock.Instant, failed bool) {
	now := a.session.Now()
	waited := now.Sub(waitBegan)
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.open[master]
	if o == nil {
		lasting := waited >= delayedAfter || (failed && waited >= failedAfter)
		if !lasting || master.Window.LastReply() <= waitBegan { // a silent server has an outage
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

// review logs the ends that are due, and reports whether overloads are left.
func (a *overloads) review() (left bool) {
	now := a.session.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	for master, o := range a.open {
		calm := now.Sub(o.last) >= overAfter && master.Window.Waiting() == 0
		// Calls also stop waiting for credits when the server freezes, which is no recovery.
		recovered := master.Window.LastReply() >= o.last || !slices.Contains(a.session.Servers.Masters(), master)
		if calm && recovered {
			a.session.Log.Info("an overload is over", "server", master.Address(),
				"lasted", (o.last.Sub(o.began)).Round(time.Millisecond), "delayed_calls", o.delayed, "failed_calls", o.failed)
			delete(a.open, master)
		}
	}
	return len(a.open) > 0
}
