package failover_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// movingHold is a hold whose slot moves to another master. Each has a client of its own, which
// learns of the move from the redirect. On a slow machine, the record of a long hold is redirected
// first. The client then renews the hold at once, while the new master's replica still runs.
type movingHold struct {
	*fixture.Fixture
	lock  redlatch.Locker
	hold  *redlatch.Hold
	trust time.Duration // how long a renewal is valid
	// silentSince is set after the move, when the replica has stopped.
	silentSince *time.Time
}

// lengthening is a way in which a write makes a lease longer.
type lengthening struct {
	name  string
	kinds []string
	// prepare runs before the move, and write after it. write returns nil if the new lease counts.
	prepare func(m movingHold) (write func() error)
	// unconfirmed is the error of write if the replica is silent.
	unconfirmed error
}

func (l lengthening) isRenewal() bool { return errors.Is(l.unconfirmed, redlatch.ErrLost) }

var errNotLengthened = errors.New("the hold is valid no longer than before")

var lengthenings = []lengthening{
	{"Renewal", []string{"Lock", "Read", "Permit"}, func(m movingHold) func() error {
		return func() error { return awaitAnyRenewal(m.hold) }
	}, redlatch.ErrLost},
	{"RenewalsOfOneRound", []string{"Lock"}, func(m movingHold) func() error {
		second := m.Take(rwlock.New(m.Client, m.lock.Name()+":2").Write()) // another kind has another script
		return func() error { return awaitAnyRenewal(m.hold, second) }
	}, redlatch.ErrLost},
	{"Extend", []string{"Lock", "Permit"}, func(m movingHold) func() error {
		return func() error { return m.hold.Extend(m.Context(), time.Hour) }
	}, redlatch.ErrNotReplicated},
	{"Reentry", []string{"Lock", "Read"}, func(m movingHold) func() error {
		return func() error { return errorOfCall(m.lock.TryLock(m.hold.Context(), redlatch.WithLease(time.Hour))) }
	}, redlatch.ErrNotReplicated},
	{"ReleaseOfAnInnerHold", []string{"Lock"}, func(m movingHold) func() error {
		inner := m.TakeAs(m.hold.Context(), m.lock)
		return func() error {
			if err := inner.Unlock(m.Context()); err != nil || m.isLengthened() {
				return err
			}
			return errNotLengthened
		}
	}, errNotLengthened},
	{"Detach", []string{"Lock", "Permit"}, func(m movingHold) func() error {
		return func() error { return errorOfCall(m.hold.Detach(m.Context(), time.Hour)) }
	}, redlatch.ErrNotReplicated},
	{"Resume", []string{"Lock", "Permit"}, func(m movingHold) func() error {
		ticket := m.detach()
		return func() error { return errorOfCall(redlatch.TicketsOf(m.lock).Resume(m.Context(), ticket)) }
	}, redlatch.ErrNotReplicated},
	{"ExtendTicket", []string{"Lock", "Permit"}, func(m movingHold) func() error {
		ticket := m.detach()
		return func() error { return redlatch.TicketsOf(m.lock).ExtendTicket(m.Context(), ticket, time.Hour) }
	}, redlatch.ErrNotReplicated},
	{"UpdateLease", []string{"Permit"}, func(m movingHold) func() error {
		id := semaphore.IDs(m.hold)[0]
		return func() error { return m.lock.(*semaphore.Expirable).UpdateLease(m.Context(), id, time.Hour) }
	}, redlatch.ErrNotReplicated},
}

func errorOfCall[T any](_ T, err error) error { return err }

func (m movingHold) detach() string {
	ticket, err := m.hold.Detach(m.Context(), 5*time.Minute)
	require.NoError(m, err)
	return ticket
}

// isLengthened reports whether the hold relies on a write from after the replica's stop. It allows
// for the client's two clocks, which make ValidUntil vary a little.
func (m movingHold) isLengthened() bool {
	end := m.silentSince.Add(m.trust)
	return m.hold.Err() == nil && m.hold.ValidUntil().Sub(end) > validityJitter
}

const (
	renewedLease   = 6 * time.Second
	validityJitter = 500 * time.Millisecond
)

// awaitAnyRenewal returns nil as soon as a renewal counts that was sent after this call began. If
// all holds end before that, it returns their errors.
func awaitAnyRenewal(holds ...*redlatch.Hold) error {
	for end := time.Now().Add(renewedLease); ; time.Sleep(20 * time.Millisecond) {
		var ended []error
		for _, h := range holds {
			if err := h.Err(); err != nil {
				ended = append(ended, err)
			} else if h.ValidUntil().After(end) {
				return nil
			}
		}
		if len(ended) == len(holds) {
			return errors.Join(ended...)
		}
	}
}

func (l lengthening) take(t *testing.T, c *redistest.Cluster, kind, name string) movingHold {
	t.Helper()
	var trust time.Duration
	client := fixture.Client(t, config.Config{Servers: c.Servers()}, []func(*config.Config){
		synced(config.SyncedSlavesAtLeast(1)), syncWithin(2 * time.Second), fixture.NoRetry,
		func(c *config.Config) {
			c.ScanInterval, c.LockWatchdogTimeout = time.Hour, 10*time.Minute
			if l.isRenewal() {
				c.LockWatchdogTimeout = renewedLease
			}
			trust = c.Trust(c.LockWatchdogTimeout)
		},
	})
	lock := map[string]redlatch.Locker{
		"Lock":   rlock.New(client, name),
		"Read":   rwlock.New(client, name).Read(),
		"Permit": semaphore.NewExpirable(client, name, semaphore.Total(1), semaphore.ClockMargin(10*time.Millisecond)),
	}[kind]
	return movingHold{&fixture.Fixture{T: t, Client: client}, lock, fixture.Take(t, lock), trust, nil}
}

// slotMove is the move of the slot of a hash tag.
type slotMove struct {
	name     string
	tag      string
	to       *redistest.Node
	finished bool // the old master replies MOVED; otherwise ASK
	confirms bool // the new master's replica runs
}

// redirectedWrite is a lengthening of one kind of hold, after one move.
type redirectedWrite struct {
	name      string
	write     func() error
	want      error
	isRenewal bool
}

func (move slotMove) prepare(t *testing.T, c *redistest.Cluster, silentSince *time.Time) (writes []redirectedWrite) {
	t.Helper()
	for _, l := range lengthenings {
		for _, kind := range l.kinds {
			m := l.take(t, c, kind, move.tag+l.name+kind)
			m.silentSince = silentSince
			write := l.prepare(m)
			w := redirectedWrite{name: move.name + "/" + l.name + "/" + kind, isRenewal: l.isRenewal(), write: func() error {
				err := write()
				if err != nil && m.isLengthened() {
					return errors.New("the hold was lengthened by a write that failed: " + err.Error())
				}
				return err
			}}
			if !move.confirms {
				w.want = l.unconfirmed
			}
			writes = append(writes, w)
		}
	}
	return writes
}

// The old master's replica confirms all the time, but never gets these writes. A cluster on the
// virtual clock has no replicas, so all cases share one real cluster, and wait at the same time.
func TestRedirectedWriteCountsOnlyIfTheNewMastersReplicaHasIt(t *testing.T) {
	t.Parallel()
	c := redistest.StartCluster(t, redistest.Steady())
	masters := c.Masters(t)
	from, healthy, alone := masters[0], masters[1], masters[2]
	silent := c.ReplicasOf(t, alone)[0]
	moves := []*slotMove{
		{name: "MOVED/Confirmed", to: healthy, finished: true, confirms: true},
		{name: "MOVED/Unconfirmed", to: alone, finished: true},
		{name: "ASK/Confirmed", to: healthy, confirms: true},
		{name: "ASK/Unconfirmed", to: alone},
	}
	var writes []redirectedWrite
	var silentSince time.Time
	for i, move := range moves {
		for n := 0; move.tag == "" || c.MasterOf(t, move.tag) != from; n++ {
			move.tag = fmt.Sprintf("{%d:%d}", i, n)
		}
		writes = append(writes, move.prepare(t, c, &silentSince)...)
	}
	for _, move := range moves {
		slot := c.Slot(move.tag)
		c.BeginMove(t, slot, move.to)
		c.MoveKeys(t, slot, move.to)
		if move.finished {
			c.EndMove(t, slot, move.to)
		}
	}
	silent.Stop(t)
	defer silent.Cont(t)
	silentSince = time.Now()
	time.Sleep(2 * validityJitter) // so that a lease which starts anew is clearly longer
	var renewals, calls sync.WaitGroup
	defer calls.Wait()
	got := make([]error, len(writes))
	for i, w := range writes {
		group := &calls
		if w.isRenewal {
			group = &renewals
		}
		group.Go(func() { got[i] = w.write() })
	}
	renewals.Wait()
	// After ASK, a script that names a key which does not exist gets TRYAGAIN until the move ends.
	for _, move := range moves {
		if !move.finished {
			c.EndMove(t, c.Slot(move.tag), move.to)
		}
	}
	calls.Wait()
	for i, w := range writes {
		assert.ErrorIs(t, got[i], w.want, w.name)
	}
}
