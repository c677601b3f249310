package session

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

// Overrun is how long a call goes on after its caller's context or wait limit has ended: for the
// answer that is on its way, and to give back what that grants. The rest goes on in the background.
const CancelGrace = 50 * time.Millisecond

// Limit is the context of a call's requests, or of one of them. A real context is expensive, so it
// makes one only when Done, Err or Value is called. Most requests are answered before that, because
// conn.Watcher keeps rueidis from calling them in the first milliseconds.
type RequestContext struct {
	parent context.Context
	caller context.Context // the limit ends at most Overrun after it; nil: there is none
	until  timerInstant    // 0: there is no such time
	made   atomic.Pointer[realContext]
	rank   conn.Rank // of the requests
	// making is held while the real context is made of caller. A connection's goroutine can do that
	// just when the call ends, and End must wait for it: the caller may reuse its context afterwards.
	making sync.Mutex
}

// timerInstant is a point in time on Go's monotonic clock, which timers and contexts follow. Unlike
// a clock.Instant it does not count a suspension of the machine, so it must never measure a lease.
type timerInstant int64

// timerZero is the zero of timerInstant.
var timerZero = time.Now()

func timerAfter(d time.Duration) timerInstant { return timerInstant(time.Since(timerZero) + d) }

func timerAt(t time.Time) timerInstant { return timerInstant(t.Sub(timerZero)) }

func (t timerInstant) asTime() time.Time { return timerZero.Add(time.Duration(t)) }

type realContext struct {
	context.Context
	end func()
}

// CallLimit is the Limit of a call. Most calls make one request, so it has the memory for the Limit
// of the first one. Only the call's goroutine may make requests within it.
type CallContext struct {
	RequestContext
	first RequestContext
}

// OverrunAfter returns the context for the requests of a call. It ends at most Overrun after ctx,
// or with the client. Call End after the last request. It is a value, so that a call can have it in
// a struct of its own.
func (s *Session) NewCallContext(ctx context.Context) CallContext {
	return CallContext{RequestContext: RequestContext{parent: s.Life, caller: ctx}}
}

// ForRelease is OverrunAfter for a release that begins now. It also ends after one command timeout.
// Its requests do not wait behind those of acquisitions when a server is slow.
func (s *Session) NewReleaseContext(ctx context.Context) CallContext {
	until := timerAfter(s.Config.Timeout)
	rank := conn.Urgent
	if ctx.Err() != nil {
		rank = conn.Brief
	}
	return CallContext{RequestContext: RequestContext{parent: s.Life, caller: ctx, until: until, rank: rank}}
}

// Within returns the context for one request within a limit. Call End after it.
func WithTimeout(limit context.Context, d time.Duration) *RequestContext {
	until := timerAfter(d)
	if sooner, ok := limit.Deadline(); ok {
		until = min(until, timerAt(sooner))
	}
	l := unusedLimit(limit)
	l.parent, l.until, l.rank = limit, until, conn.RankOf(limit)
	return l
}

// unusedLimit returns the call's own Limit once, and then new ones: a connection can still look at
// a Limit after its request.
func unusedLimit(within context.Context) *RequestContext {
	if call, ok := within.(*CallContext); ok && call.first.parent == nil {
		return &call.first
	}
	return new(RequestContext)
}

func (l *RequestContext) context() context.Context {
	if l.made.Load() == nil {
		l.makeContext()
	}
	return l.made.Load()
}

func (l *RequestContext) makeContext() {
	if l.caller != nil {
		l.making.Lock()
		defer l.making.Unlock()
		if l.made.Load() != nil {
			return
		}
	}
	if made := l.newContext(); !l.made.CompareAndSwap(nil, made) {
		made.end() // another goroutine was faster
	}
}

func (l *RequestContext) newContext() *realContext {
	var ctx context.Context
	var cancel context.CancelFunc
	if l.until == 0 {
		ctx, cancel = context.WithCancel(l.parent)
	} else {
		ctx, cancel = context.WithDeadline(l.parent, l.until.asTime())
	}
	if l.caller == nil {
		return &realContext{ctx, cancel}
	}
	// The end of the caller's context may be noticed late, by Unwatched.
	unwatch := context.AfterFunc(l.caller, func() { time.AfterFunc(CancelGrace-conn.Unwatched, cancel) })
	return &realContext{ctx, func() { unwatch(); cancel() }}
}

// End releases what the context needs. Whoever looks at it later sees that it has ended.
func (l *RequestContext) End() {
	if l.caller != nil {
		l.making.Lock()
		defer l.making.Unlock()
	}
	if !l.made.CompareAndSwap(nil, ended) {
		l.made.Load().end()
	}
}

var ended = func() *realContext {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return &realContext{ctx, cancel}
}()

// Rank is for the connections.
func (l *RequestContext) Rank() conn.Rank { return l.rank }

// Deadline does not need the real context.
func (l *RequestContext) Deadline() (time.Time, bool) { return l.until.asTime(), l.until != 0 }

// Done makes the real context.
func (l *RequestContext) Done() <-chan struct{} { return l.context().Done() }

// Err makes the real context.
func (l *RequestContext) Err() error { return l.context().Err() }

// Value makes the real context.
func (l *RequestContext) Value(key any) any { return l.context().Value(key) }
