package engine

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/schedule"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/wait"
)

// Engine has the locks of a client: its holdings, its waiters, the watchdog and the resolver.
type Engine struct {
	session *session.Session
	cfg     *config.Config // that of the session

	// Client is the public client. It must be reachable as long as the engine works, because
	// observers have weak pointers to it.
	Client any

	requests      atomic.Uint64 // the number of the last request
	requestPrefix string
	addresses     string // a multi-lock sorts its members by them

	warned     sync.Map  // the messages of WarnOnce
	sharedHold sync.Once // logs once that several goroutines may share a hold

	// mu is the session's mutex. It guards everything below, and the fields of holdings, holds and
	// acquisitions that are marked so.
	mu          *session.Mutex
	ownerStates ownerTable
	holders     holders
	waiters     *wait.Queues[*acquisition]
	fairHeld    fairLocks
	resolver    resolver
	watchdog    *session.Watchdog[*ownerState]
	hashSlots   schedule.Groups[uint16, *ownerState] // the watchdog's holdings by hash slot; nil without a cluster
	held        int                                  // live holds
	pollers     pollers
	java        besideJava
	stopping    map[stoppingKey]int // holds that Close has cancelled, until their Unlock
	usesNotes   bool                // a hold has had a note
}

// Open connects, checks that scripts may run, and starts the watchdog. ctx is for the opening only.
func Open(ctx context.Context, cfg config.Config, o session.Options) (*Engine, error) {
	cfg, err := cfg.WithDefaults()
	if err != nil {
		return nil, err
	}
	e := newEngine(cfg, o)
	if err := e.session.Open(ctx); err != nil {
		return nil, err
	}
	e.session.Go(func() { e.watchdog.Run(e.handleDue) })
	return e, nil
}

func newEngine(cfg config.Config, o session.Options) *Engine {
	e := &Engine{ownerStates: newOwnerTable(), holders: newHolders(), fairHeld: make(fairLocks)}
	e.session = session.New(cfg, o, e.connectedLocked)
	session.PartOf(e.session, func(*session.Session) *Engine { return e })
	e.cfg, e.mu, e.waiters = &e.session.Config, &e.session.Mu, wait.NewQueues[*acquisition](e.session)
	e.requestPrefix = strings.ReplaceAll(e.session.ID, "-", "")[:16]
	e.addresses = cfg.Servers.String()
	e.watchdog = session.NewWatchdog[*ownerState](e.session)
	e.resolver.init(e)
	return e
}

// Session is the open client that the engine works for.
func (e *Engine) Session() *session.Session { return e.session }

// ID is the client's part of its owners. A nil Engine has none.
func (e *Engine) ID() string {
	if e == nil {
		return ""
	}
	return e.session.ID
}

// Addresses are those of the servers as the config names them, without passwords.
func (e *Engine) Addresses() string { return e.addresses }

func (e *Engine) connectedLocked(servers *topology.Topology) {
	if servers.Clustered() {
		e.hashSlots = make(schedule.Groups[uint16, *ownerState])
	}
}

// Rerouted is part of session.Part. It wakes the waiters of locks that have another master, which
// then retry and subscribe there. Holds are renewed: the new master may not have them.
func (e *Engine) Rerouted(moved func(key string) bool) {
	e.mu.Lock()
	e.waiters.WakeLocked(moved)
	e.resolver.rerouteLocked(moved)
	e.mu.Unlock()
	e.CheckHolds(moved)
}

// CheckHolds is session.Checker.
func (e *Engine) CheckHolds(of func(key string) bool) {
	e.watchdog.Moved()
	e.eachOwner(func(o *ownerState) {
		if len(o.holds) > 0 && of(o.lock.Key) {
			e.checkSoonLocked(o)
		}
	})
}

// CountsLocked is part of session.Part.
func (e *Engine) CountsLocked() session.Counts {
	inDoubt := len(e.resolver.all)
	return session.Counts{Holds: e.held, Waiters: e.waiters.WaitersLocked() + e.pollers.len(), InDoubt: inDoubt, Expiring: inDoubt - len(e.resolver.overdue)}
}

// now is the session's time. All times in this package are of this kind.
func (e *Engine) now() clock.Instant { return e.session.Now() }

// strict says whether a lock of another kind under a lock's name is an error.
func (e *Engine) strict() bool { return !e.cfg.SkipKindCheck }

// admit lets a call begin unless the client is closed, and returns the owner's holding. The lock
// must be Ready. Unless there is an error, finish must follow.
func (e *Engine) admit(l *Lock, r acquire.Params) (*ownerState, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.session.AdmitLocked(); err != nil {
		return nil, err
	}
	ref := e.refOwnerLocked
	if r.Fresh { // a fresh owner has not passed on any lock yet
		ref = e.refThreadLocked
	}
	o := ref(l, r.Owner)
	o.fresh = r.Fresh
	return o, nil
}

// finish ends a call that has worked on a holding.
func (e *Engine) finish(o *ownerState) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unrefOwnerLocked(o)
	e.session.FinishLocked()
}

// WarnOnce logs a warning, unless this client has logged that message before.
func (e *Engine) WarnOnce(message string, args ...any) {
	if _, before := e.warned.LoadOrStore(message, true); !before {
		e.session.Log.Warn(message, args...)
	}
}
