package session

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clientname"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/topology"
)

// Session is one open client. It is safe for concurrent use.
type Session struct {
	ID      string // the client's part of its owners
	Config  config.Config
	Clock   *clock.Clock     // of all times that are a time.Duration since the opening
	Wall    func() time.Time // the time of day, by which Java ends permits; a test can replace it before the first call
	Events  *event.Queue
	Outages *Outages
	Log     *slog.Logger
	Life    context.Context    // every request and every goroutine ends with it
	Servers *topology.Topology // nil until the client is connected

	// Timeouts are those of requests by their purpose.
	Timeouts struct {
		Command time.Duration
		// Grant adds the time that replicas have to acknowledge a grant, where there are any.
		Grant time.Duration
		// Release and Rest add up to one command timeout, the most that Unlock may take. Rest is for
		// what follows a release, and for the resolver, which can ask on another connection.
		Release, Rest time.Duration
		// HandOff is a release and a grant.
		HandOff time.Duration
	}

	overloads overloads

	connecting func(*topology.Topology) // see New
	redis      rueidis.Client           // see Options
	end        context.CancelFunc       // ends Life
	workers    sync.WaitGroup
	done       chan struct{} // closed when the clean-up after Close is over

	connected chan struct{}         // closed when there are servers, which is after Open with LazyOpen
	refused   chan struct{}         // closed when a server has refused the client: calls do not wait then
	refuse    func()                // closes it
	failure   atomic.Pointer[error] // of the last attempt to connect; nil: none
	hurry     chan struct{}         // ends the pause before the next attempt to connect
	// tried has a channel that closes when an attempt to connect fails. A new one replaces it when
	// the next attempt may begin.
	tried atomic.Pointer[chan struct{}]

	eviction atomic.Pointer[string] // the policy by which a master deletes locks; nil: none is known

	// rerouted has a channel that closes when some locks get another master. A new one replaces it.
	rerouted atomic.Pointer[chan struct{}]

	working    atomic.Int64 // see CountWork
	unsafeName sync.Once    // see Naming.Warn

	// Mu guards the fields below, and what the parts have.
	Mu    Mutex
	parts []Part
	state State
	least DrainClass                  // calls below it are refused
	shut  [drainClasses]chan struct{} // each is closed when calls of its standing are refused
	calls int                         // of the public API, under way
	fewer sync.Cond                   // calls, or what the parts have left, have become fewer

	tickets map[ownership.Owner]chan struct{} // reserved tickets; a channel closes when its reservation ends

	closedAt clock.Instant // when the state became Closed
	left     Counts        // when Life ended; fixed once done is closed
}

// Options are what a session needs besides the config.
type Options struct {
	Log     *slog.Logger
	Observe func(event.Event)
	Capture func(context.Context) []context.Context
	Redis   rueidis.Client // nil: connect as the config says
}

// New makes a session that does nothing yet. cfg must have its defaults. connectedLocked is called
// once, before the first request.
func New(cfg config.Config, o Options, connectedLocked func(*topology.Topology)) *Session {
	s := &Session{
		ID: uuid.NewString(), Config: cfg, Clock: clock.New(), Events: event.NewQueue(o.Observe, o.Capture, o.Log),
		Wall: time.Now, connecting: connectedLocked, redis: o.Redis, done: make(chan struct{}), connected: make(chan struct{}), refused: make(chan struct{}),
	}
	if cfg.ClientName == "" && o.Redis == nil {
		s.Config.ClientName = clientname.Of(cfg.OwnerLabel, s.ID)
	}
	s.Log, s.fewer.L = s.Events.Logger(), &s.Mu
	s.Outages = &Outages{session: s, begun: make(chan struct{}, 1), open: make(map[string]*outage)}
	s.overloads = overloads{session: s, open: make(map[*topology.Node]*overload)}
	s.Life, s.end = context.WithCancel(context.Background())
	s.refuse = sync.OnceFunc(func() { close(s.refused) })
	for i := range s.shut {
		s.shut[i] = make(chan struct{})
	}
	next := make(chan struct{})
	s.rerouted.Store(&next)
	s.tickets = make(map[ownership.Owner]chan struct{})
	s.hurry = make(chan struct{}, 1)
	s.tried.Store(new(make(chan struct{})))
	return s
}

// Open connects and checks that scripts may run, with LazyOpen in the background. ctx is for the
// opening only. After an error nothing is left to close.
func (s *Session) Open(ctx context.Context) error {
	s.Events.Run(s.Life.Done())
	for _, doubt := range s.Config.Doubts() {
		s.Log.Warn("the Java service may mean another lock; FileOptions.Strict refuses its file", "reason", doubt.String())
	}
	find := topology.Options{Log: s.Log, Redis: s.redis, Changed: s.reroute, Listening: s.listening, Reload: conn.ReloadOf(ctx)}
	if s.Config.LazyOpen {
		s.Go(func() {
			if servers := s.connectLate(find); servers != nil {
				s.Use(servers)
			}
		})
		s.Go(s.watchMasters)
		return nil
	}
	servers, err := s.connect(ctx, find)
	if err != nil {
		s.end()
		s.Events.AwaitEnd()
		return err
	}
	s.Use(servers)
	s.Go(s.watchMasters)
	return nil
}

// Use begins to use the servers, after they were found.
func (s *Session) Use(servers *topology.Topology) {
	forReplicas := time.Duration(0)
	if servers.Replicates() {
		forReplicas = s.Config.SlavesSyncTimeout
	}
	t, timeout := &s.Timeouts, s.Config.Timeout
	t.Command, t.Grant = timeout, timeout+forReplicas
	t.Release, t.Rest = timeout*2/3, timeout/3
	t.HandOff = t.Release + forReplicas
	s.Mu.Lock()
	s.Servers = servers
	s.connecting(servers)
	s.advanceLocked(Open, ClassNewCall)
	close(s.connected)
	s.Mu.Unlock()
	s.Log.Debug("opened", "client", s.ID, "connections", s.Config.ClientName, "masters", servers.Addresses())
}

// reroute is called when some keys have got another master. It ends the pauses after failures of
// the old one.
func (s *Session) reroute(moved func(key string) bool) {
	next := make(chan struct{})
	close(*s.rerouted.Swap(&next))
	s.Events.Report(event.Event{Kind: event.LayoutChanged, Context: context.Background()})
	for _, p := range s.allParts() {
		p.Rerouted(moved)
	}
}

// LayoutChanged returns a channel that is closed when some keys get another master.
func (s *Session) LayoutChanged() <-chan struct{} { return *s.rerouted.Load() }

// listening is called when the connection for a server's messages is lost, and when it is back.
func (s *Session) listening(server string, lost error, after time.Duration) {
	change := event.Event{Kind: event.SubscriptionBack, Context: context.Background(), Server: server, Took: after, Err: lost}
	if lost != nil {
		change.Kind = event.SubscriptionLost
	}
	s.Events.Report(change)
}

// Now is the time since the client was opened, also of a machine that was suspended meanwhile. Such
// times take a third of the memory of a time.Time.
func (s *Session) Now() clock.Instant { return s.Clock.Now() }

// ClockTime converts a time of Now into one for callers.
func (s *Session) WallTime(t clock.Instant) time.Time { return time.Now().Add(t.Sub(s.Now())) }

// Go starts a worker, which must end with Life. Close waits for it. Only who opens the session and
// other workers may call Go; the others need GoLocked.
func (s *Session) Go(work func()) { s.workers.Go(work) }

// GoLocked starts a worker, unless Close already waits for the last ones to end.
func (s *Session) GoLocked(work func()) {
	if s.Life.Err() == nil {
		s.workers.Go(work)
	}
}

// Notify signals a channel of capacity one. It never blocks: one signal is enough for many events.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
