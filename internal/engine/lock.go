package engine

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/ownership"
)

// Lock is one lock of a client: immutable, safe for concurrent use, without a connection.
type Lock struct {
	Engine *Engine
	Name   string // as the caller gave it
	Key    string // after the name mapper: the lock's hash in Redis
	Kind   *kinds.Kind
	LockOptions

	hashSlot    uint16 // of the key on a cluster
	clusterOnly bool   // invalid matters on a cluster only
	invalid     error  // why the lock can't be used; every call returns it
}

// LockOptions are the extras of a lock. A kind offers those that it supports.
type LockOptions struct {
	NonReentrant bool                   // a second entry of the same owner is an error
	Spin         func() backoff.BackOff // set: waiters poll instead of listening; called once for each wait
}

// NewLock describes a lock. If its name is invalid, each call on it returns the error.
func NewLock(e *Engine, name string, kind *kinds.Kind, o LockOptions) *Lock {
	l := &Lock{Engine: e, Name: name, Kind: kind, LockOptions: o}
	if e == nil {
		l.invalid = fmt.Errorf("%w: the lock was made without a client; pass what redlatch.Open returned", fault.ErrClosed)
		return l
	}
	key, err := e.cfg.MapName(name)
	if err == nil && kind.MayMapTwice && e.cfg.MapReadWriteTwice {
		key, err = e.cfg.MapName(key)
	}
	if err != nil {
		l.invalid = err
		return l
	}
	l.Key, l.hashSlot = key, config.Slot(key)
	l.invalid, l.clusterOnly = config.SlotSafe(key), true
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

// usable returns why a call on the lock can't begin: its name is invalid, the caller's context has
// ended, or the client was not connected within wait.
func (l *Lock) usable(ctx context.Context, wait time.Duration) error {
	if l.invalid != nil && !l.clusterOnly {
		return l.invalid
	}
	if ctx.Err() != nil {
		return fault.EndOf(ctx)
	}
	if err := l.Engine.session.AwaitServers(ctx, wait); err != nil || l.invalid == nil {
		return err
	}
	if l.Engine.session.Servers.Clustered() {
		return l.invalid
	}
	l.Engine.unsafeName.Do(func() {
		l.Engine.session.Log.Warn("a lock's name works on this server, and would not on a cluster; other such names are not logged",
			"error", l.invalid)
	})
	return nil
}

// requestKey is the key that names a request. As in Redisson, it ends with 32 hexadecimal digits:
// half of them are of the client's id, the others are the request's number, which begins with a
// one.
func (l *Lock) requestKey(number uint64) string {
	return string(l.appendRequestKey(make([]byte, 0, 128), number))
}

func (l *Lock) appendRequestKey(b []byte, number uint64) []byte {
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
func (l *Lock) Field(o ownership.Owner) string {
	if o.Client == "" && l.Engine != nil {
		o.Client = l.Engine.session.ID
	}
	return l.Kind.Field(o.String())
}

// Resolve completes the terms with the defaults of the client. It is the last step at the entry of
// a call: nothing below looks at a default again.
func (l *Lock) Resolve(r acquire.Terms) acquire.Terms {
	if l.Engine == nil {
		return r
	}
	cfg := l.Engine.cfg
	defaults := acquire.Terms{Wait: acquire.NoLimit, MaxHold: cfg.MaxHold}
	if cfg.MaxWait > 0 && !r.Member {
		defaults.Wait = cfg.MaxWait
	}
	r = r.OrDefault(defaults)
	r.Lease, r.MaxHold = r.Remaining(r.Lease), r.Remaining(r.MaxHold)
	return r
}

// ErrTooOld is a member that can't join a red hold any more; see Terms.Age.
var ErrTooOld = errors.New("the member's lease or MaxHold is over")

// checkTerms returns why the server is not worth asking. r is resolved.
func (l *Lock) checkTerms(ctx context.Context, r acquire.Terms) error {
	if r.Lease < 0 || r.MaxHold < 0 {
		return ErrTooOld
	}
	if r.Wait == 0 && l.invalid == nil && ctx.Err() == nil {
		return l.Engine.session.TryServers(ctx)
	}
	return nil
}
