package conn

import (
	"context"
	"slices"
	"sync"
	"time"
)

const soon = 5 * time.Millisecond // see Watcher.look

// Unwatched is for how long the end of a request's context can go unnoticed.
const Unwatched = 2 * soon

// Watcher watches the contexts of requests. To watch a context costs more than all else that the
// client does for a request, and most are answered within a millisecond. So it watches only those
// that are still open after 5 to 10 ms.
type Watcher struct {
	// onEnd is called when a context has ended during its request, with the mutex, so that the next
	// request has not begun. It is set for a connection where requests read their replies by
	// themselves.
	onEnd func()

	mu        sync.Mutex        // guards the rest
	unwatched []*WatchedContext // all that were never watched
	idle      []*WatchedContext // those of unwatched that have no request
	timer     *time.Timer
	active    bool // the timer will call look
}

// WatchedContext is the context that rueidis gets for a request. Its Done channel is closed at most
// Unwatched after the end of the request's own context.
type WatchedContext struct {
	watcher *Watcher
	done    chan struct{}

	// Guarded by watcher.mu.

	ctx     context.Context // of the request
	open    bool            // the request has not ended
	seen    time.Time       // when look first saw it open; zero: it has not yet
	watched bool            // its context is watched, or will be in a moment
	unwatch func() bool     // ends that
}

// Begin is called when a request begins. The caller must call End after it.
func (w *Watcher) Begin(ctx context.Context) *WatchedContext {
	w.mu.Lock()
	defer w.mu.Unlock()
	var r *WatchedContext
	if last := len(w.idle) - 1; last >= 0 {
		r, w.idle = w.idle[last], w.idle[:last]
	} else {
		r = &WatchedContext{watcher: w, done: make(chan struct{})}
		w.unwatched = append(w.unwatched, r)
	}
	r.ctx, r.open = ctx, true
	if !w.active {
		w.lookSoonLocked()
	}
	return r
}

// End lets a later request have the context, unless it was watched. Then its Done channel may be
// closed, and must stay so: a rueidis client of the user can still look at it.
func (r *WatchedContext) End() {
	w := r.watcher
	w.mu.Lock()
	r.open = false
	if !r.watched {
		r.ctx, r.seen = nil, time.Time{}
		w.idle = append(w.idle, r)
	}
	unwatch := r.unwatch
	w.mu.Unlock()
	if unwatch != nil {
		unwatch()
	}
}

// age is for how long the request has been open, or up to soon less: look notes the time, so that a
// request need not read the clock.
func (r *WatchedContext) age() time.Duration {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	if r.seen.IsZero() {
		return 0
	}
	return time.Since(r.seen)
}

// expire is called when the request's own context has ended. The next request on the connection
// must not notice, so it does nothing after End.
func (r *WatchedContext) expire() {
	w := r.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	if !r.open {
		return
	}
	close(r.done)
	if w.onEnd != nil {
		w.onEnd()
	}
}

// watch has a goroutine of its own, since the context can be the user's own code: if that blocks,
// only this request suffers.
func (r *WatchedContext) watch() {
	unwatch := context.AfterFunc(r.ctx, r.expire)
	r.watcher.mu.Lock()
	r.unwatch = unwatch
	open := r.open
	r.watcher.mu.Unlock()
	if !open {
		unwatch()
	}
}

// Deadline is the request's only where that reads its reply by itself. With a deadline, rueidis
// lets it do so, and a timeout then closes the connection. That must not happen where requests
// share one: without a deadline, rueidis reads in the background from the first request on. Its
// option AlwaysPipelining does not suffice: a ping can begin to read before that, and take the
// replies of others.
func (r *WatchedContext) Deadline() (time.Time, bool) {
	if r.watcher.onEnd != nil {
		return r.ctx.Deadline()
	}
	return time.Time{}, false
}

// Done is closed when the request is given up.
func (r *WatchedContext) Done() <-chan struct{} { return r.done }

// Value has only what the dialer asks for.
func (r *WatchedContext) Value(key any) any {
	if key == (MayConnect{}) {
		return r.ctx.Value(key)
	}
	return nil
}

// Err is nil until Done is closed.
func (r *WatchedContext) Err() error {
	select {
	case <-r.done:
		return r.ctx.Err()
	default:
		return nil
	}
}

func (w *Watcher) lookSoonLocked() {
	w.active = true
	if w.timer == nil {
		w.timer = time.AfterFunc(soon, w.look)
	} else {
		w.timer.Reset(soon)
	}
}

// look begins to watch the contexts of the requests that were open at the last look, too.
func (w *Watcher) look() {
	var old []*WatchedContext
	now := time.Now()
	w.mu.Lock()
	w.active = false
	more := false
	w.unwatched = slices.DeleteFunc(w.unwatched, func(r *WatchedContext) bool {
		switch {
		case !r.open:
			return false
		case r.seen.IsZero():
			r.seen, more = now, true
			return false
		}
		r.watched = true
		old = append(old, r)
		return true
	})
	if more {
		w.lookSoonLocked()
	}
	w.mu.Unlock()
	for _, r := range old {
		go r.watch()
	}
}
