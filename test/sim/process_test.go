package sim_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// These are the settings of all clients. Most proportions are those of the defaults.
const (
	watchdogTimeout = 3 * time.Second
	fairWait        = 2 * watchdogTimeout
	commandTimeout  = 300 * time.Millisecond
	fallbackPoll    = 20 * time.Second
	retryDelay      = 100 * time.Millisecond
	handOffLimit    = 1
	longestLease    = 3 * watchdogTimeout
)

// process has some workers, and one client. For red locks it has a client for each server.
type process struct {
	*machine
	s        *simulation
	number   int
	servers  []config.Servers
	clients  []*redlatch.Client
	workers  []*worker
	observed atomic.Int64    // events
	life     context.Context // ends when the process is killed
	kill     func()
	ended    time.Time // guarded by the simulation's mutex,
	closed   bool      // too: the clients were closed while workers use them
	idle     bool      // too: the workers have ended
	passed   tally     // too: the turns of others since it began to wait
	troubled time.Time // for the driver: until when a stall or a failed request lasts
	closing  sync.WaitGroup
	crowd    sync.WaitGroup // the workers that peaks have added
	mail     chan *pass     // the tickets that it is told of
}

func (p *process) settings(servers config.Servers) config.Config {
	cfg := config.Config{
		Servers: servers, OwnerLabel: "process", NATMapper: p.mapped, ScanInterval: time.Second, LockWatchdogTimeout: watchdogTimeout, FairLockWaitTimeout: fairWait,
		Timeout: commandTimeout, ConnectTimeout: commandTimeout, SlavesSyncTimeout: commandTimeout / 2,
		RetryAttempts: 2, RetryDelay: config.Delay{Min: retryDelay / 2, Max: retryDelay},
		HandOffLimit: handOffLimit, FallbackPoll: fallbackPoll, SubscriptionLinger: 50 * time.Millisecond,
		DNSMonitoringInterval: config.NoDNSMonitoring, Dialer: p.s.connectFrom,
	}
	if p.number%2 == 1 { // the servers do not report their load, and peaks should narrow a window
		cfg.LoadShedding = config.ShedWhenSlow
	}
	if p.s.configure != nil {
		p.s.configure(&cfg)
	}
	return cfg
}

// addressOf is how the process calls a server. Each process has addresses of its own, so that the
// network knows who connects.
func (p *process) addressOf(h *host) string { return p.mapped(net.JoinHostPort(h.ip, port)) }

// mapped is the NATMapper of the client.
func (p *process) mapped(address string) string {
	return strings.Replace(address, serverNetwork, fmt.Sprintf("127.10.%d.", p.number), 1)
}

// worksLocked says whether the process has opened its clients, and its workers still use them.
func (p *process) worksLocked() bool {
	return !p.killed && !p.closed && !p.idle && len(p.clients) == len(p.servers)
}

// run is the life of the process.
func (p *process) run() error {
	defer func() {
		for _, client := range p.clients {
			_ = client.Close()
		}
	}()
	for _, servers := range p.servers {
		client, err := p.open(servers)
		if err != nil {
			return fmt.Errorf("%s can't open a client: %w", p.name, err)
		}
		p.s.mu.Lock() // the driver looks at them
		p.clients = append(p.clients, client)
		p.s.mu.Unlock()
	}
	var all sync.WaitGroup
	for _, w := range p.workers {
		all.Go(w.run)
	}
	all.Wait()
	p.s.mu.Lock()
	p.idle = true
	p.s.mu.Unlock()
	p.crowd.Wait()
	p.closing.Wait() // a second Close would wait for the first one by a mutex, which stops the virtual clock
	ctx, cancel := context.WithTimeout(p.life, max(0, time.Until(p.s.faultsEnd()))+settleWithin)
	defer cancel()
	for _, client := range p.clients {
		if err := client.Shutdown(ctx); err != nil {
			return fmt.Errorf("%s can't settle what is in doubt: %w", p.name, err)
		}
	}
	return nil
}

func (p *process) open(servers config.Servers) (client *redlatch.Client, err error) {
	for range openAttempts {
		client, err = redlatch.Open(p.life, p.settings(servers), redlatch.WithLogger(slog.New(p)), redlatch.WithObserver(p))
		if err == nil || p.life.Err() != nil {
			break
		}
		time.Sleep(commandTimeout)
	}
	return client, err
}

// A process is the handler of its client's log. It notes for which owners the client has given up
// to ask a silent server.

func (*process) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (p *process) WithAttrs([]slog.Attr) slog.Handler         { return p }
func (p *process) WithGroup(string) slog.Handler              { return p }
func (p *process) Handle(_ context.Context, r slog.Record) error {
	if !strings.HasPrefix(r.Message, "a server did not report a request's outcome") {
		return nil
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "owner" {
			p.s.leftBehind[a.Value.String()] = true
		}
		return true
	})
	return nil
}

// writeHandOff is counted among the calls, to show that the schedules reach it.
const writeHandOff = "write hand-off"

// Observe is the observer of the clients. It has a bug that shows now and then.
func (p *process) Observe(e redlatch.Event) {
	if e.Kind == redlatch.EventHandedOff && e.LockKind == "write" {
		p.s.mu.Lock()
		p.s.calls[writeHandOff]++
		p.s.mu.Unlock()
	}
	if p.observed.Add(1)%8 == 0 {
		panic("a bug in the observer")
	}
}

const (
	openAttempts = 50
	// settleWithin is for how long something can be in doubt when the faults have ended.
	settleWithin = 2 * watchdogTimeout
)

// worker is one goroutine that uses locks.
type worker struct {
	p     *process
	name  string
	rnd   *rand.Rand
	steps int
	names []string
	pace  time.Duration // most of its pauses are shorter
	busy  chan struct{} // tells it to do something with its hold now
	part  func(*worker) // in a story: what it does instead of random steps

	// leads is the worker itself, or the one whose companion it is: then both act for one owner.
	leads *worker

	// The simulation's mutex guards the rest: the driver looks at it.

	waits   string     // name of the lock that it waits for
	since   time.Time  // when it began
	needs   string     // in a story: name of the lock that it asks for, in one call or in many
	calls   string     // name of the lock of an arriving call, which only checkArrivals judges
	inside  []*section // also those of its companions
	shares  bool       // it has had a companion
	limited []*section // have a MaxHold, and are not unlocked yet
	ending  []*section // were about to expire when such a hold was unlocked; see liftLimit
	wish    wish       // of a semaphore or a latch
	held    *heldPermits
	// members are those of the multi-lock that it asks for, holds or releases.
	members []string
}

// section is a hold that its worker relies on.
type section struct {
	worker *worker // the one that leads
	lock   string
	shared bool
	hold   *redlatch.Hold
	thread string // see thread
	seen   bool   // by the driver
}

func (w *worker) run() {
	if w.part != nil {
		w.part(w)
	}
	for range w.steps {
		if w.p.life.Err() != nil {
			return
		}
		w.pause(w.pace)
		w.step()
	}
}

// pause sleeps for a while. No two pauses end at one time.
func (w *worker) pause(most time.Duration) { time.Sleep(time.Duration(w.rnd.Int64N(int64(most)) + 1)) }

// one is true once in n times.
func (w *worker) one(n int) bool { return w.rnd.IntN(n) == 0 }

// context is one that can end soon, by its deadline or without one.
func (w *worker) context() (context.Context, func()) {
	const most = 2 * commandTimeout
	if w.one(4) {
		return context.WithTimeout(w.p.life, time.Duration(w.rnd.Int64N(int64(most))+1))
	}
	ctx, cancel := context.WithCancel(w.p.life)
	if !w.one(4) {
		return ctx, cancel
	}
	timer := time.AfterFunc(time.Duration(w.rnd.Int64N(int64(most))+1), cancel)
	return ctx, func() { timer.Stop(); cancel() }
}

func (w *worker) step() {
	ctx, cancel := w.context()
	defer cancel()
	name := w.names[w.rnd.IntN(len(w.names))]
	if w.one(10) {
		w.panicInside(ctx, w.lock(name, func() backoff.BackOff { panic("a bug in the back-off") }))
		return
	}
	w.enter(ctx, w.lock(name, nil), 0)
}

// lock is what a worker uses a name for.
type lock struct {
	redlatch.Locker
	name   string
	shared bool
	values []string // of a grouped lock
	spin   func() backoff.BackOff
}

func (w *worker) lock(name string, spin func() backoff.BackOff) lock {
	shared := name == "order:read-write" && w.one(3) == w.p.s.mostlyWrites
	l := lock{name: name, spin: spin, shared: shared, values: []string{"a", "b"}}
	if w.one(2) {
		l.values = []string{"b", "c"}
	}
	return l.of(w.p)
}

// of is the lock for the clients of a process.
func (l lock) of(p *process) lock {
	var members []redlatch.Locker
	for _, client := range p.clients {
		members = append(members, l.member(client))
	}
	l.Locker = members[0]
	if len(members) > 1 {
		l.Locker = multilock.NewRed(members...)
	}
	return l
}

// member is the lock on the servers of one client.
func (l lock) member(client *redlatch.Client) redlatch.Locker {
	switch {
	case l.name == "order:grouped":
		return grouped.New(client, l.name, l.values...)
	case l.name == "order:fair":
		return fairlock.New(client, l.name)
	case l.name == "order:spin":
		return rlock.New(client, l.name, rlock.Spin(l.spin))
	case l.name == "order:fenced":
		return fencedlock.New(client, l.name)
	case l.shared:
		return rwlock.New(client, l.name).Read()
	case l.name == "order:read-write":
		return rwlock.New(client, l.name).Write()
	}
	return rlock.New(client, l.name)
}

var lockNames = []string{"order:plain", "order:fair", "order:fenced", "order:read-write", "order:spin", "order:grouped"}

// panicInside is a bug in the caller's code, which recovers from it.
func (w *worker) panicInside(ctx context.Context, l lock) {
	w.set(func() { w.waits, w.since = l.name, time.Now() })
	defer func() {
		_ = recover()
		w.set(func() { w.waits = "" })
	}()
	_ = redlatch.Do(ctx, l, func(context.Context) error { panic("a bug") })
}

// lease is a short one, or a longer one than the watchdog's, or one between them. The shortest ones
// can end before they are renewed, also when nothing goes wrong.
func (w *worker) lease() time.Duration {
	least := 20 * time.Millisecond
	if w.p.s.peaceful {
		least = watchdogTimeout / 12
	}
	most := []time.Duration{watchdogTimeout / 10, watchdogTimeout, longestLease}[w.rnd.IntN(3)]
	return least + time.Duration(w.rnd.Int64N(int64(most-least)))
}

// longestMinHold is how long a lock can be kept when nobody wants it any more.
const longestMinHold = 300 * time.Millisecond

// renewal says for how long a hold's own options let the watchdog renew the hold.
type renewal uint8

const (
	neverRenewed renewal = iota
	renewedUntilMaxHold
	alwaysRenewed
)

// options are those of an acquisition. limit is when it must end, at the latest.
func (w *worker) options(ctx context.Context, l lock) (opts []redlatch.AcquireOption, limit context.Context, cancel func(), renewed renewal) {
	limit, cancel = ctx, func() {}
	switch w.rnd.IntN(6) {
	case 0, 1:
		opts = append(opts, redlatch.WithLease(w.lease()))
	case 2:
		opts = append(opts, redlatch.WithMaxHold(w.lease()))
		renewed = renewedUntilMaxHold
	default:
		renewed = alwaysRenewed
	}
	if canKeep := l.name == "order:plain" || l.name == "order:fenced"; canKeep && len(w.p.clients) == 1 && w.one(6) {
		opts = append(opts, redlatch.WithMinHold(time.Millisecond+time.Duration(w.rnd.Int64N(int64(longestMinHold)))))
	}
	if w.one(3) {
		wait := time.Duration(w.rnd.Int64N(int64(watchdogTimeout)) + 1)
		opts = append(opts, redlatch.WithWait(wait))
		limit, cancel = context.WithTimeout(ctx, wait)
	}
	return opts, limit, cancel, renewed
}

// returnWithin is how long a call may go on after its context or its wait limit has ended, as the
// documentation says.
const returnWithin = 100 * time.Millisecond

// leaveWithin is the most that a fair waiter may add to that, to leave its queue. The waiter can
// still get the lock with that request.
const leaveWithin = time.Second

// call makes a call that must return in time. A multi-lock may take longer: it gives back what it
// has got.
func (w *worker) call(limit context.Context, name string, do func() error) error {
	var ended atomic.Pointer[time.Time]
	stop := context.AfterFunc(limit, func() { now := time.Now(); ended.Store(&now) })
	defer stop()
	err := do()
	w.p.s.result(w, name, err)
	near := w.p.distance == 0 // on a slow route, a call can end before the reply to its only attempt
	if w.p.s.peaceful && near && (errors.Is(err, redlatch.ErrUnavailable) || errors.Is(err, redlatch.ErrNotReplicated)) {
		w.p.s.surprise("%s: %s failed although nothing went wrong: %v", w.name, name, err)
	}
	allowed := returnWithin
	w.set(func() {
		if w.waits == "order:fair" || w.calls == "order:fair" {
			allowed += leaveWithin
		}
		if w.members != nil {
			allowed = setReturnsWithin
		}
	})
	if end := ended.Load(); end != nil && time.Since(*end) > allowed && len(w.p.clients) == 1 {
		w.p.s.surprise("%s: %s returned %v after its limit", w.name, name, time.Since(*end))
	}
	return err
}

func (w *worker) enter(ctx context.Context, l lock, depth int) {
	opts, limit, cancel, renewed := w.options(ctx, l)
	defer cancel()
	var hold *redlatch.Hold
	w.set(func() { w.waits, w.since = l.name, time.Now() })
	err := w.call(limit, "lock", func() (err error) { hold, err = l.Lock(ctx, opts...); return err })
	w.set(func() { w.waits = "" })
	if err != nil {
		return
	}
	if ended := hold.Err(); ended != nil {
		w.p.s.surprise("%s: a hold had ended before its call did: %v", w.name, ended)
	}
	own := &section{w.leads, l.name, l.shared, hold, thread(hold.Owner().String()), false}
	var underLimit bool // the MaxHold of an earlier hold also ends this hold
	w.set(func() {
		w.leads.inside, underLimit = append(w.leads.inside, own), len(w.leads.limited) > 0
		if renewed == renewedUntilMaxHold {
			w.leads.limited = append(w.leads.limited, own)
		}
	})
	if w.one(4) {
		_ = w.call(ctx, "extend", func() error { return hold.Extend(ctx, w.lease()) })
	}
	if depth < 2 && w.one(4) {
		w.enter(hold.Context(), l, depth+1)
	}
	if depth < 2 && w.one(5) {
		leave := w.getCompany(hold, l)
		defer leave()
	}
	w.work(hold)
	lost := hold.Err()
	var ending bool
	w.set(func() { ending = slices.Contains(w.leads.ending, own) })
	endedByLimit := underLimit && (ending || errors.Is(lost, lifetime.ErrMaxHold))
	if lost != nil && renewed == alwaysRenewed && !endedByLimit && w.p.s.peaceful && w.p.life.Err() == nil {
		w.p.s.surprise("%s: a renewed hold was lost although nothing went wrong: %v", w.name, lost)
	}
	w.set(func() {
		w.leads.inside = slices.DeleteFunc(slices.Clone(w.leads.inside), func(s *section) bool { return s == own })
	})
	if renewed == renewedUntilMaxHold {
		w.liftLimit()
	}
	err = w.call(ctx, "unlock", func() error { return hold.Unlock(ctx) })
	w.set(func() {
		w.leads.limited = slices.DeleteFunc(w.leads.limited, func(s *section) bool { return s == own })
	})
	if errors.Is(err, redlatch.ErrUnavailable) && w.one(2) {
		w.confirm(hold)
	}
	if depth == 0 && w.one(4) { // once more as the same owner, while another one may have its lock
		w.enter(redlatch.WithOwner(ctx, hold.Owner()), l, 2)
	}
}

// renewalTakes is the time allowed for a renewal without faults: two round trips, and a replica's
// answer.
const renewalTakes = 15 * time.Millisecond

// liftLimit is called before a hold with a MaxHold is unlocked. The renewals then resume, but come
// too late for another hold that is about to expire. That hold's error does not name the MaxHold.
func (w *worker) liftLimit() {
	var inside []*section
	w.set(func() { inside = w.leads.inside })
	for _, s := range inside {
		if end := s.hold.ValidUntil(); !end.IsZero() && time.Until(end) < renewalTakes {
			w.set(func() { w.leads.ending = append(w.leads.ending, s) })
		}
	}
}

// confirm repeats an Unlock until the release is confirmed, as Hold.Unlock allows.
func (w *worker) confirm(hold *redlatch.Hold) {
	for range 1000 {
		w.pause(retryDelay)
		err := hold.Unlock(w.p.life)
		w.p.s.result(w, "unlock again", err)
		if !errors.Is(err, redlatch.ErrUnavailable) || w.p.life.Err() != nil {
			return
		}
	}
	w.p.s.surprise("%s: a release is never confirmed", w.name)
}

// getCompany starts another worker that enters the lock at about the same time, with the context of
// a hold. Below a write hold it can also read, and go on when that is released. The caller must
// call leave, which waits for its end.
func (w *worker) getCompany(hold *redlatch.Hold, l lock) (leave func()) {
	other := &worker{
		p: w.p, name: w.name + "'", names: w.names, busy: make(chan struct{}, 1),
		rnd: rand.New(rand.NewPCG(w.rnd.Uint64(), 1)), pace: w.pace, leads: w.leads,
	}
	w.set(func() { w.leads.shares, w.p.workers = true, append(slices.Clone(w.p.workers), other) })
	if l.name == "order:read-write" && other.one(2) {
		l.shared = true
		l = l.of(w.p)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		other.pause(other.pace)
		other.enter(hold.Context(), l, 2)
	}()
	return func() { <-done }
}

// work is what a worker does while it has a lock.
func (w *worker) work(hold *redlatch.Hold) {
	stay := w.pace
	if w.one(5) {
		stay = 2 * watchdogTimeout
	}
	stay = time.Duration(w.rnd.Int64N(int64(stay)) + 1)
	end := hold.ValidUntil()
	if w.one(4) { // wake at the moment when the hold may end, before the client notices
		stay = time.Until(end)
	}
	over := time.After(stay)
	for waits := true; waits; {
		select {
		case <-over:
			waits = false
		case <-w.busy:
			w.p.s.result(w, "extend", hold.Extend(w.p.life, w.lease()))
			end = hold.ValidUntil()
		case <-hold.Lost():
			return
		case <-w.p.life.Done():
			return
		}
	}
	if !time.Now().Before(end) && hold.Err() == nil && !hold.ValidUntil().After(end) {
		w.p.s.surprise("%s: a hold that was valid until %v is still live", w.name, end.Sub(w.p.s.began))
	}
}

// set changes what the driver looks at.
func (w *worker) set(change func()) {
	w.p.s.mu.Lock()
	defer w.p.s.mu.Unlock()
	change()
}

// result counts what became of a call, and refuses errors that no fault explains.
func (s *simulation) result(w *worker, call string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case w.p.life.Err() != nil, w.p.closed && errors.Is(err, redlatch.ErrClosed):
	case err == nil:
		s.calls[call]++
	case s.planned && isAvoidable(err):
		s.surprises = append(s.surprises, fmt.Sprintf("%s: %s during planned work: %v", w.name, call, err))
	case errors.Is(err, redlatch.ErrReentry) && w.leads.shares: // one of them reads, and the other one wants to write
	case errors.Is(err, redlatch.ErrNotAcquired), errors.Is(err, redlatch.ErrLost), errors.Is(err, redlatch.ErrNotHeld),
		errors.Is(err, redlatch.ErrUnavailable), errors.Is(err, redlatch.ErrNotReplicated), errors.Is(err, redlatch.ErrTicketSpent),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		s.calls[call+" failed"]++
	default:
		s.surprises = append(s.surprises, fmt.Sprintf("%s: %s: %v", w.name, call, err))
	}
}

func (s *simulation) surprise(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.surprises = append(s.surprises, fmt.Sprintf(format, args...))
}
