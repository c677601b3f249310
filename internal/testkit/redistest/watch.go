package redistest

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// ownName is the client name of connections that only watch, so that killing the clients of a
// server spares them.
const ownName = "redistest-watcher"

// fences numbers the fences of this process. A fence is something that the test itself sends, to
// know that everything before it has been seen.
var fences atomic.Int64

const fencePrefix = "redistest:fence:"

func newFence() string { return fencePrefix + strconv.FormatInt(fences.Add(1), 10) + ":" }

// watch collects what one connection reads, in order. It is safe for concurrent use.
type watch[T any] struct {
	conn    *Conn
	joined  chan struct{}
	isFence func(item T, fence string) bool

	mu      sync.Mutex
	items   []T           // guarded by mu: fences included
	err     error         // guarded by mu: why nothing more will come
	changed chan struct{} // guarded by mu: closed and replaced at each change
}

// startWatch collects what read makes of replies, until Stop or the end of the test. begin sends
// what makes the server talk.
func startWatch[T any](
	t testing.TB, e *Endpoint, begin func(*Conn) error, read func(Reply) (item T, ok bool, err error), isFence func(T, string) bool,
) *watch[T] {
	t.Helper()
	c, err := e.dial()
	if err == nil {
		if _, err = c.Do("CLIENT", "SETNAME", ownName); err == nil {
			err = begin(c)
		}
	}
	if err != nil {
		t.Fatalf("redistest: watch the server: %v", err)
	}
	w := &watch[T]{conn: c, joined: make(chan struct{}), isFence: isFence, changed: make(chan struct{})}
	t.Cleanup(w.Stop)
	go func() {
		defer close(w.joined)
		err := c.conn.SetDeadline(time.Time{})
		for err == nil {
			var reply Reply
			var item T
			var ok bool
			reply, err = c.receive("a watch")
			if err == nil {
				item, ok, err = read(reply)
			}
			w.add(item, ok, err)
		}
	}()
	return w
}

// Stop ends the collecting and waits for its end. It is idempotent.
func (w *watch[T]) Stop() {
	_ = w.conn.Close() // fails only when it is closed already
	<-w.joined
}

func (w *watch[T]) add(item T, ok bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ok {
		w.items = append(w.items, item)
	}
	w.err = err
	close(w.changed)
	w.changed = make(chan struct{})
}

// withoutFences leaves out what this package has sent.
func (w *watch[T]) withoutFences(items []T) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return w.isFence(item, fencePrefix) })
}

// await waits until enough says so of all items, fences included, and returns a copy of them.
func (w *watch[T]) await(t testing.TB, what string, enough func([]T) bool) []T {
	t.Helper()
	timeout := time.NewTimer(ioTimeout)
	defer timeout.Stop()
	for {
		w.mu.Lock()
		items, err, changed := slices.Clone(w.items), w.err, w.changed
		w.mu.Unlock()
		if enough(items) {
			return items
		}
		if err != nil {
			t.Fatalf("redistest: await %s: %v; there are %v", what, err, w.withoutFences(items))
		}
		select {
		case <-changed:
		case <-timeout.C:
			t.Fatalf("redistest: await %s: it did not come within %v; there are %v", what, ioTimeout, w.withoutFences(items))
		}
	}
}

// fenced returns everything before a fence that send sends now, and forgets it if asked to.
func (w *watch[T]) fenced(t testing.TB, send func(fence string), forget bool) []T {
	t.Helper()
	fence := newFence()
	send(fence)
	isFence := func(item T) bool { return w.isFence(item, fence) }
	items := w.await(t, "the fence", func(items []T) bool { return slices.ContainsFunc(items, isFence) })
	end := slices.IndexFunc(items, isFence)
	if forget {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.items = slices.Clone(w.items[end+1:])
	}
	return w.withoutFences(items[:end])
}
