package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// ForceRelease frees a lock, no matter who holds it. It returns false when nobody did. A request in
// doubt is not repeated: it could free the next holder's lock.
func (e *Engine) ForceRelease(ctx context.Context, l *Lock) (freed bool, err error) {
	if err := l.Ready(ctx, 0); err != nil {
		return false, err
	}
	err = e.session.Retry(ctx, fault.RanNothing, func(reqCtx context.Context) error {
		before := e.holdersOf(l)
		result, err := e.sendForced(ctx, reqCtx, func(latest int64) lua.Call[lua.Release] {
			return l.Kind.ForceRelease(kinds.Target{Key: l.Key, Channel: kinds.Channel(l.Key), Publish: l.publish(), Strict: e.strict(), Latest: latest})
		})
		if err != nil {
			return err
		}
		why := errHolderGone
		if freed = result.Freed; freed {
			why = fmt.Errorf("%w: it was released by force", fault.ErrLost)
			e.endHolders(before, why)
		}
		// Also if nothing was freed, holders may have lost the lock earlier.
		for e.endHolders(e.goneHolders(reqCtx, l), why) { // again if a holder has changed meanwhile
		}
		if result.Unpublished != "" {
			return fmt.Errorf("released, but the server refused to notify the waiters on %s; add %s to the user's ACL rule: %s",
				l.Kind.Channel(l.Key, "*"), reply.MessagesRule(config.ChannelPrefix, l.Engine.session.Servers.Sharded(l.Key)), result.Unpublished)
		}
		return nil
	})
	return freed, err
}

// sendForced sends a forced release. A request without an answer can still be in the network, and
// must not free the next holder's lock when it arrives. So each request has a latest time, after
// which the server ignores it. If the answer is lost, the call does not return before that. The
// first request always comes too late: its answer is the server's time, from which the next one
// gets its latest time. That is at most Grace after the caller's deadline. limit ends the requests.
func (e *Engine) sendForced(caller, ctx context.Context, release func(latest int64) lua.Call[lua.Release]) (lua.Release, error) {
	latest, over := int64(0), time.Time{}
	for allowed := session.CancelGrace / 2; ; allowed *= 2 {
		sent := time.Now()
		result, err := session.Call(ctx, e.session, release(latest))
		if err != nil && !fault.RanNothing(err) {
			time.Sleep(time.Until(over))
		}
		if err != nil || result.TooLate == 0 {
			return result, err
		}
		valid := allowed + time.Since(sent) // the next one may take as long as this one, and more
		if end, ok := caller.Deadline(); ok {
			valid = min(valid, time.Until(end)+session.CancelGrace)
		}
		latest, over = result.TooLate+valid.Milliseconds(), time.Now().Add(valid)
	}
}

// holdersOf returns the holdings that hold a lock, or a group with a value in common, each with the
// epoch of its record. A later hold of the same owner has another epoch.
func (e *Engine) holdersOf(l *Lock) map[*ownerState]uint32 {
	holders := make(map[*ownerState]uint32)
	e.eachOwner(func(o *ownerState) {
		same := o.lock.Key == l.Key && (o.lock.Kind.FormatID == l.Kind.FormatID || l.Kind.Values != nil && l.Overlaps(o.lock))
		if same && len(o.holds) > 0 {
			holders[o] = o.record.Epoch()
		}
	})
	return holders
}

// goneHolders returns the holdings that the server does not have after a forced release. They got
// the lock during the release, or lost it earlier. It plans a check for those it can't judge.
func (e *Engine) goneHolders(ctx context.Context, l *Lock) map[*ownerState]uint32 {
	holders := e.holdersOf(l)
	if len(holders) == 0 {
		return nil
	}
	state, err := session.Call(ctx, e.session, l.Kind.Inspect(l.Key))
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(holders, func(o *ownerState, _ uint32) bool {
		if err != nil || len(o.holds) == 0 || o.lock.Kind.Format != l.Kind.Format { // the state has only the owners of these values
			e.checkHoldsLocked(o)
			return true
		}
		return !o.missingInLocked(state)
	})
	return holders
}

// endHolders ends this client's own holds that the server's answer proves to be gone. It returns
// true if that is not known of some, because they have changed since.
func (e *Engine) endHolders(holders map[*ownerState]uint32, why error) (changed bool) {
	e.mu.Lock()
	for o, epoch := range holders {
		if o.record.Epoch() == epoch {
			e.loseLocked(o, why)
		} else {
			changed = changed || len(o.holds) > 0
		}
	}
	e.mu.Unlock()
	return changed
}

// Forget deletes what a lock leaves behind in Redis, see package fencedlock. A request in doubt is
// not repeated, as in ForceRelease.
func (e *Engine) Forget(ctx context.Context, l *Lock, last int64) (done bool, err error) {
	if l.Kind.Forget == nil {
		return false, errors.New("a lock of this kind leaves nothing behind to forget")
	}
	if err := l.Ready(ctx, 0); err != nil {
		return false, err
	}
	err = e.session.Retry(ctx, fault.RanNothing, func(ctx context.Context) error {
		result, err := session.Call(ctx, e.session, l.Kind.Forget(l.Key, last))
		switch {
		case err != nil:
			return err
		case result == lua.StillHeld:
			return fmt.Errorf("%w: the lock is in use: somebody holds it", fault.ErrNotAcquired)
		case result == lua.NotTheLast:
			return fmt.Errorf("%w: the lock is in use: another token is the last one", fault.ErrNotAcquired)
		}
		done = result == lua.Forgotten
		return nil
	})
	return done, err
}
