package engine

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
)

// Lock is one lock of a client: immutable, safe for concurrent use, without a connection.
type Lock struct {
	session.Resource // its Key is the lock's hash in Redis
	Engine           *Engine
	Kind             *kinds.Kind
	LockOptions
}

// LockOptions are the extras of a lock. A kind offers those that it supports.
type LockOptions struct {
	NonReentrant bool                   // a second entry of the same owner is an error
	Spin         func() backoff.BackOff // set: waiters poll instead of listening; called once for each wait
}

// NewLock describes a lock. If its name is invalid, each call on it returns the error.
func NewLock(e *Engine, name string, kind *kinds.Kind, o LockOptions) *Lock {
	l := &Lock{Engine: e, Kind: kind, LockOptions: o}
	if e == nil {
		l.Resource = session.NewResource(nil, name, session.Naming{})
	} else {
		l.Resource = session.NewResource(e.session, name, session.Naming{MapTwice: kind.MayMapTwice && e.cfg.MapReadWriteTwice, Warn: true})
	}
	return l
}

// LockID is equal (==) for locks of one name of one client, whatever their kind.
type LockID struct {
	engine *Engine
	key    string
}

// ID identifies the lock by its client and name.
func (l *Lock) ID() LockID { return LockID{l.Engine, l.Key} }

// Identity is ID, for package ownership.
func (l *Lock) Identity() any { return l.ID() }

// Overlaps says whether two locks exclude each other: they have one key, and groups a common value.
func (l *Lock) Overlaps(other ownership.Lock) bool {
	o, ok := other.(*Lock)
	if !ok || l.Engine != o.Engine || l.Key != o.Key {
		return false
	}
	values, others := l.Kind.Values, o.Kind.Values
	return values == nil || others == nil ||
		slices.ContainsFunc(values, func(v string) bool { _, common := slices.BinarySearch(others, v); return common })
}

// HeldBy is part of ownership.Lock. It looks at the clock, as Hold.Err does.
func (l *Lock) HeldBy(id ownership.Owner) bool {
	e := l.Engine
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if o := e.ownerStates.get(l, id.Thread); o != nil {
		e.loseExpiredLocked(o, e.now())
	}
	return l.HeldLocked(e.session, id)
}

// requestKey returns the key whose existence keeps a request from running. As in Redisson, the key
// ends with 32 hexadecimal digits: 16 of the client's id, and then the request's number with a
// leading 1.
func (l *Lock) tombstoneKey(number uint64) string {
	return string(l.appendTombstoneKey(make([]byte, 0, 128), number))
}

func (l *Lock) appendTombstoneKey(b []byte, number uint64) []byte {
	b = append(config.AppendPrefixed(b, config.UnlockLatchPrefix, l.Key), ':')
	digits := binary.BigEndian.AppendUint64(make([]byte, 0, 8), 1<<60|number)
	return hex.AppendEncode(append(b, l.Engine.requestPrefix...), digits)
}

// publish is the command that notifies waiters of a release. A lock that is polled has none: all
// its waiters should poll (wire-protocol.md §9).
func (l *Lock) publish() string {
	if l.Spin != nil {
		return ""
	}
	return l.Engine.session.Servers.PublishCommands(l.Key)
}

// Field is an owner's field in the lock's hash. An owner without a client is one of this client.
func (l *Lock) Field(id ownership.Owner) string {
	if id.Client == "" && l.Engine != nil {
		id.Client = l.Engine.session.ID
	}
	return l.Kind.Field(id.String())
}

// Resolve completes the terms with the defaults of the client. It is the last step at the entry of
// a call: nothing below looks at a default again.
func (l *Lock) WithDefaults(r acquire.Params) acquire.Params {
	if l.Engine == nil {
		return r
	}
	cfg := l.Engine.cfg
	defaults := acquire.Params{Wait: acquire.NoLimit, MaxHold: cfg.MaxHold}
	if cfg.MaxWait > 0 && !r.Member {
		defaults.Wait = cfg.MaxWait
	}
	r = r.OrDefault(defaults)
	r.Lease, r.MaxHold = r.Remaining(r.Lease), r.Remaining(r.MaxHold)
	return r
}

// ErrTooOld means that a RedLock can't retake a missing member, because its lease or MaxHold has
// run out. See Terms.Age.
var ErrTooOld = errors.New("the member's lease or MaxHold is over")
