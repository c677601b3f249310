package engine

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/lua"
)

// change is a request that sets the hold count and the lease of an owner in one mode. Each such
// request needs the request slot of the holding.
type change struct {
	engine     *Engine
	ownerState *ownerState
	lock       *Lock
	count      int           // the hold count that the request sets
	lease      time.Duration // the lease that the request sets
	keep       bool          // a release that keeps the lock for the lease; see Terms.MinHold
	unsure     bool          // a release that the next master may lack, and that must not lengthen the validity
	oneLease   bool          // see kinds.Target
	noted      bool          // the request sets the note, too
	note       string
	repeats    bool          // an earlier release may have freed the lock, so "not held" is no loss
	request    uint64        // names the request, so that it can be blocked
	aliveFor   time.Duration // see holding
	sent       clock.Instant
}

// beginChangeLocked must be called right before the request is sent; now is that time.
func (e *Engine) beginChangeLocked(now clock.Instant, o *ownerState, l *Lock, count int, lease time.Duration) change {
	c := change{engine: e, ownerState: o, lock: l, count: count, request: e.requests.Add(1), sent: now}
	if len(o.holds) == 0 && count > 0 {
		o.keepUntil = 0 // it was for an earlier acquisition
	}
	o.changed = o.changed || len(o.holds) > 0
	c.oneLease = !o.changed
	if c.noted = o.mayHaveNoteLocked(); c.noted {
		c.note = o.noteLocked(l.Kind.Mode)
	}
	c.lease = max(lease, o.keepUntil.Sub(c.sent))
	o.lastLeaseEnd = max(o.lastLeaseEnd, c.sent.Add(c.lease))
	o.record.Begin(l.Kind.Mode, count, e.validityEnd(c.sent, c.lease))
	e.scheduleLocked(o) // the validity may end sooner now
	return c
}

func (c *change) target() kinds.Target {
	key := c.lock.appendTombstoneKey(make([]byte, 0, 256), c.request)
	channel := config.AppendPrefixed(key, config.ChannelPrefix, c.lock.Key)
	text := string(c.ownerState.owner().Append(channel)) // one string for all three costs one allocation
	owner := text[len(channel):]
	return kinds.Target{
		Key: c.lock.Key, Tombstone: text[:len(key)], Channel: text[len(key):len(channel)], Owner: owner,
		Field: c.lock.Kind.Field(owner), Lease: c.lease, OneLease: c.oneLease,
		Publish: c.lock.publish(), Wait: c.aliveFor, Strict: c.engine.strict(), Literal: c.engine.session.Servers.Literal(),
		Tokens: lua.Tokens{Clock: c.engine.cfg.ClockTokens, IdleAfter: c.engine.cfg.TokenIdleAfter},
	}
}

// concludeLocked updates the owner's record with the outcome of the request. took says that the
// server has applied it.
//
// If the reply was lost, the request may have run or may still run, so the owner is in doubt. The
// resolver then blocks the request, and lowers the hold count on the server to the live holds of
// this client: see resolver.round. A grant that no replica has acknowledged is released in the same
// way.
func (c *change) concludeLocked(err error, took bool) {
	e, record := c.engine, &c.ownerState.record
	switch {
	case took && c.unsure:
		record.TookEffectAtMaster()
	case took:
		record.TookEffect()
	case err == nil, fault.RanNothing(err):
		record.HadNoEffect()
		if fault.IsOtherThing(err) { // the holds are gone, unless the error is about a side key
			e.checkHoldsLocked(c.ownerState)
		}
	case errors.Is(err, fault.ErrNotReplicated):
		record.TookEffectAtMaster()
		e.releaseLaterLocked(c.ownerState, c.lock, err)
	default:
		c.mayHaveEffectLocked()
		var late *conn.UnansweredError
		awaited := errors.As(err, &late) && errors.Is(err, context.Canceled) // after a timeout, a reply hardly still comes
		e.markInDoubtLocked(c.ownerState, unresolved{lock: c.lock, request: c.request, awaited: awaited, keeps: c.keep}, err)
		if awaited {
			o, request := c.ownerState, c.request // c itself must not escape to the heap
			e.session.GoLocked(func() { e.awaitLateReply(o, request, late) })
		}
	}
	e.scheduleLocked(c.ownerState)
}

// mayHaveEffectLocked records a request whose reply was lost. The replicas may lack its effect,
// because nobody has waited for them.
func (c *change) mayHaveEffectLocked() {
	if c.engine.session.Servers.Replicates() {
		c.ownerState.record.MayHaveEffectAtMaster()
	} else {
		c.ownerState.record.MayHaveEffect()
	}
}
