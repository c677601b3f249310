package lifetime

import (
	"context"
	"sync/atomic"
	"time"
	"weak"

	"github.com/redlatch/redlatch/internal/ownership"
)

// Holder is the implementation behind a redlatch.Hold, which can hold one lock or several.
// redlatch.Hold documents the methods, except Links.
type Holder interface {
	Name() string
	Unlock(ctx context.Context) error
	Extend(ctx context.Context, lease time.Duration) error
	Context() context.Context
	Lost() <-chan struct{}
	Err() error
	ValidUntil() time.Time
	Owner() ownership.Owner
	Token() int64
	Links() *Links
}

// Links connects a hold to its user: the redlatch.Hold that the caller got, or the multi-lock of
// which the hold is a member. The first link detects holds that the program has dropped without
// Unlock. The second tells a multi-lock that a member is gone. The zero value has no links. Links
// is safe for concurrent use.
type Links struct {
	// public points into the caller's redlatch.Hold until the first renewal, which replaces it by the
	// weak pointer in weak. A weak pointer is expensive to create, and most holds are released before
	// their first renewal.
	public atomic.Pointer[Holder]
	weak   atomic.Pointer[weakHold]

	member atomic.Pointer[membership] // nil unless the hold is a member of a multi-lock
}

// weakHold refers to the caller's redlatch.Hold without keeping it alive. It keeps a copy of the
// lock's name, for the log line after the hold was garbage-collected.
type weakHold struct {
	public weak.Pointer[Holder]
	name   string
}

// membership links the hold of a member to the hold of its multi-lock.
type membership struct {
	whole    *Links      // the links of the multi-lock's hold
	ended    func()      // tells the multi-lock that the member was released or lost
	notified atomic.Bool // ensures that ended is called only once
}

// Track makes Forgotten watch the redlatch.Hold that public points into. Track(nil) stops the
// watching, for a hold that is certain to be released.
func (l *Links) Track(public *Holder) { l.public.Store(public) } //nolint:gocritic // the address identifies the redlatch.Hold

// Forgotten reports whether the program has dropped its redlatch.Hold without unlocking it, and
// returns the lock's name if so. The watchdog calls it at each renewal, and it returns true only
// once. For a member of a multi-lock, it checks and names the multi-lock's hold.
//
// runtime.AddCleanup would notice a dropped hold one renewal sooner. But a clean-up runs outside
// any testing/synctest bubble, and so must not touch a client that runs inside a bubble.
func (l *Links) Forgotten() (name string, forgotten bool) {
	if m := l.member.Load(); m != nil {
		return m.whole.Forgotten()
	}
	if public := l.public.Swap(nil); public != nil {
		l.weak.Store(&weakHold{weak.Make(public), (*public).Name()})
		return "", false
	}
	w := l.weak.Load()
	if w == nil || w.public.Value() != nil {
		return "", false
	}
	if !l.weak.CompareAndSwap(w, nil) { // a concurrent call reports the hold
		return "", false
	}
	return w.name, true
}

// Join makes member a member of the multi-lock hold whose links are whole. ended is called once,
// when the member is released or lost, or immediately if that has happened already. ended must not
// block, because any method of the member can call it.
//
// The multi-lock can't watch the member's context instead, because that context is also cancelled
// with the context that was passed to Lock.
func Join(member Holder, whole *Links, ended func()) {
	member.Links().member.Store(&membership{whole: whole, ended: ended})
	if member.Err() != nil {
		member.Links().Ended()
	}
}

// Ended tells the hold's multi-lock, if there is one, that the hold was released or lost. Further
// calls do nothing.
func (l *Links) Ended() {
	if m := l.member.Load(); m != nil && m.notified.CompareAndSwap(false, true) {
		m.ended()
	}
}
