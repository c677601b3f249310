package multilock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/wait"
)

// maxLocks is how many locks a multi-lock may have, also in nested ones. Each is a request, and
// they can be taken one after the other: many more would outlast the leases of the first ones.
const maxLocks = 10_000

// Lock is several locks taken as one. It is safe for concurrent use, and needs no closing.
type Lock struct {
	name    string
	members []redlatch.Locker
	order   []int // the indexes of members, in the order that all callers have
	size    int   // how many locks it has, also in nested multi-locks
	need    int   // how many members must be held
	red     bool  // made by NewRed; need does not tell, since a majority of two is both
	// plain are the locks behind the members, in that order, if one script may take them; else nil.
	plain []*engine.Lock
	// patience is how long a call waits for a member while it holds others; see acquisition.
	patience time.Duration
	invalid  error // what is wrong with the members; every call returns it
}

var _ redlatch.Locker = (*Lock)(nil)

// New makes a lock of which all members must be held, like Redisson's getMultiLock. The order of
// the members does not matter. A member that is repeated is taken once, and errors number the
// members without the repeats. The time of New, Lock and Unlock grows in proportion to their
// number.
//
// Each call is an error if there are no members, if one is nil, or if there are more than 10000
// locks, nested ones included. So it is if a lock is repeated with other options or inside of a
// member that is a multi-lock, and if a semaphore is repeated: use its Permits for several permits.
func New(members ...redlatch.Locker) *Lock {
	members = withoutRepeats(members)
	l := newLock(members, len(members), firstPatience)
	l.plain = l.plainLocks()
	return l
}

// NewRed makes a lock of which a majority of members must be held, n/2+1 of n, like
// RedissonRedLock. The members should be locks of one name on servers that fail independently of
// each other. Each should have a client of its own with a short config.Config.Timeout, which is
// what a server that does not answer costs. Wrong members are errors as in New. So is a repeated
// member, which would vote twice. So are semaphores: with majorities that differ, more owners would
// get in than each server has permits.
func NewRed(members ...redlatch.Locker) *Lock {
	l := newLock(members, len(members)/2+1, redPatience)
	l.red = true
	if l.invalid == nil && slices.ContainsFunc(appendLocks(nil, l), func(m redlatch.Locker) bool { return ref.HasPermits(m) }) {
		l.invalid = errors.New("a red lock of semaphores would let more owners in than they have permits; use one semaphore")
	}
	return l
}

func newLock(members []redlatch.Locker, need int, patience time.Duration) *Lock {
	l := &Lock{need: need, patience: patience}
	for _, m := range members {
		if inner := nested(m); inner != nil {
			l.size += inner.size
		} else {
			l.size++
		}
	}
	if l.size > maxLocks {
		l.invalid = fmt.Errorf("a multi-lock of %d locks; at most %d are allowed: "+
			"take them in batches, or use one lock for the whole set", l.size, maxLocks)
		return l
	}
	l.members, l.name, l.invalid = slices.Clone(members), joinNames(members), check(members)
	if l.invalid == nil {
		l.order = commonOrder(l.members)
	}
	return l
}

// nested is the multi-lock that a member is, also behind redlatch.With, or nil.
func nested(m redlatch.Locker) *Lock {
	inner, _ := ref.Unwrap(m)
	l, _ := inner.(*Lock)
	return l
}

// commonOrder is the indexes of the members in an order that does not depend on the one given: by
// their keys, then by their servers, and then the write side of a lock before its read side. A
// writer can also read, but a reader can't also write.
func commonOrder(members []redlatch.Locker) []int {
	type place struct {
		index        int
		key, servers string
		reads        int
	}
	places := make([]place, len(members))
	for i, m := range members {
		key, servers, reads := ref.Location(m)
		places[i] = place{i, key, servers, 0}
		if reads {
			places[i].reads = 1
		}
	}
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.servers, b.servers),
			cmp.Compare(a.reads, b.reads), cmp.Compare(a.index, b.index))
	})
	order := make([]int, len(places))
	for i, p := range places {
		order[i] = p.index
	}
	return order
}

// joinNames gives each name once, in order.
func joinNames(members []redlatch.Locker) string {
	var names []string
	seen := make(map[string]bool, len(members))
	for _, m := range members {
		if ref.Identity(m) != nil && !seen[m.Name()] {
			seen[m.Name()] = true
			names = append(names, m.Name())
		}
	}
	return strings.Join(names, ", ")
}

// check returns everything that is wrong with the members.
func check(members []redlatch.Locker) error {
	if len(members) == 0 {
		return errors.New("a multi-lock without members locks nothing; pass the locks that it is to be made of")
	}
	var faults []error
	seen := make(map[any]int) // the number of the member, from 1, by identity
	for i, m := range members {
		if inner := nested(m); inner != nil && inner.invalid != nil {
			faults = append(faults, fmt.Errorf("member %d: %w", i+1, inner.invalid))
			continue
		}
		for _, lock := range appendLocks(nil, m) {
			id := ref.Identity(lock)
			first, twice := seen[id]
			switch {
			case id == nil:
				faults = append(faults, fmt.Errorf("member %d is nil; pass what a New of a lock's package has returned", i+1))
			case twice:
				faults = append(faults, fmt.Errorf("member %d (%q) is the same lock as member %d, or has it in common, "+
					"and would be counted twice or has other options; pass each lock once", i+1, m.Name(), first))
			default:
				seen[id] = i + 1
			}
		}
		if ref.Defaults(m).MinHold > 0 {
			faults = append(faults, fmt.Errorf("member %d: %w", i+1, fault.ErrNoMinHold))
		}
	}
	return errors.Join(faults...)
}

// appendLocks appends the locks in a member: itself, or those of a nested multi-lock.
func appendLocks(locks []redlatch.Locker, m redlatch.Locker) []redlatch.Locker {
	inner := nested(m)
	if inner == nil {
		return append(locks, m)
	}
	for _, m := range inner.members {
		locks = appendLocks(locks, m)
	}
	return locks
}

// Name is the names of the members, each once and in order, joined by ", ".
func (l *Lock) Name() string { return l.name }

// Lock waits until the members are held, all of them or a majority; see redlatch.Locker. After an
// error no member is held. The package's documentation says how it waits. ctx is looked at between
// requests to the servers. What was taken is given back before Lock returns, or in the background
// if a server does not answer until ctx or the wait limit ends.
//
// Errors are those of redlatch.Locker and of the members. It is ErrNotAcquired when somebody else
// holds a member, or for NewRed too many for a majority.
func (l *Lock) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l.acquire(ctx, "lock", acquire.NoLimit, opts)
}

// TryLock asks each member once, or with WithWait waits that long. Everything else is as in Lock.
func (l *Lock) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l.acquire(ctx, "try lock", 0, opts)
}

func (l *Lock) acquire(ctx context.Context, op string, limit time.Duration, opts []redlatch.AcquireOption) (*redlatch.Hold, error) {
	params, err := acquire.Parse(opts, limit)
	if params.MinHold > 0 { // a member that is given back while the call waits must be free at once
		err = errors.Join(err, fault.ErrNoMinHold)
	}
	if params.Lease > 0 { // the members get the lease that is left, and must not shorten it again
		if params.Lease, params.Age = params.Remaining(params.Lease), 0; params.Lease < 0 {
			err = engine.ErrTooOld
		}
	}
	if err = errors.Join(l.invalid, err); err != nil {
		return nil, l.wrap(op, err)
	}
	a := &acquisition{lock: l, params: params, parent: ctx, owner: l.ownerFor(ctx), patience: l.patience}
	a.contention = &wait.Contention{Context: ownership.WithDefaultOwner(ctx, a.owner)}
	a.caller = a.contention
	if params.Wait > 0 {
		a.until = time.Now().Add(params.Wait)
	}
	h, err := a.run()
	if err != nil {
		return nil, &redlatch.Error{Op: op, Name: l.name, Err: err, Wait: params.LimitOf(err)}
	}
	return ref.NewHold[redlatch.Hold](h), nil
}

// ownerFor returns the owner for the members for which ctx names none: a fresh one, so that calls
// below a hold on some members exclude each other on the others. But if ctx names owners for as
// many members as the lock needs, the call is a re-entry, and keeps the owner of that hold.
func (l *Lock) ownerFor(ctx context.Context) ownership.Owner {
	var owners []ownership.Owner
	for _, m := range l.members {
		if o, named := ref.OwnerFor(ctx, m); named {
			owners = append(owners, o)
		}
	}
	if len(owners) >= l.need {
		return owners[0]
	}
	return ownership.Owner{Thread: ownership.NewThread()}
}

// owned is implemented by all kinds of this module.
type owned interface {
	IsHeldBy(ctx context.Context, o redlatch.Owner) (bool, error)
}

var _ owned = (*Lock)(nil)

// IsHeldBy says whether an owner holds the lock: all members, or a majority of them. As in
// redlatch.WithOwner, the owner means, in each member's client, the owner with the same number.
// Members are asked at the same time. ctx governs the wait between requests.
func (l *Lock) IsHeldBy(ctx context.Context, o redlatch.Owner) (bool, error) {
	const op = "is held by"
	if l.invalid != nil {
		return false, l.wrap(op, l.invalid)
	}
	ctx, decided := context.WithCancel(ctx)
	defer decided()
	type answer struct {
		held bool
		err  error
	}
	answers := make(chan answer, len(l.members))
	for i, m := range l.members {
		go func() {
			held, err := isHeldBy(ctx, m, o)
			answers <- answer{held, atMember(i, err)}
		}()
	}
	var held, others int
	var failed []error
	for range l.members { // all of them, so that no question outlives the call
		switch a := <-answers; {
		case a.err != nil:
			failed = append(failed, a.err)
		case a.held:
			held++
		default:
			others++
		}
		if held >= l.need || others > l.spare() {
			decided()
		}
	}
	if held < l.need && others <= l.spare() {
		return false, l.wrap(op, join(failed))
	}
	return held >= l.need, nil
}

func isHeldBy(ctx context.Context, m redlatch.Locker, o redlatch.Owner) (bool, error) {
	member, ok := m.(owned)
	if !ok {
		return false, fmt.Errorf("a %T can't tell who holds it; it has no method IsHeldBy", m)
	}
	return member.IsHeldBy(ctx, o)
}

// spare is how many members the lock can do without.
func (l *Lock) spare() int { return len(l.members) - l.need }

func (l *Lock) wrap(op string, err error) error {
	return &redlatch.Error{Op: op, Name: l.name, Err: err}
}
