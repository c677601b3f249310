package multilock_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

const (
	// brisk is a member's part of a round in tests that wait for several rounds.
	brisk = 60 * time.Millisecond
	// answerTime is the command timeout of tests that measure what a frozen server costs: long
	// enough for a live one on a machine that is busy with other tests.
	answerTime = time.Second
	// key is the name of red locks.
	key = "order:1001"
)

// waits are the ways to wait for a lock: without a limit, with one, and not at all.
var waits = [][]redlatch.AcquireOption{nil, {redlatch.WithWait(time.Minute)}, {redlatch.WithWait(0)}}

func isNotAcquired(err error) bool { return errors.Is(err, redlatch.ErrNotAcquired) }

// plain are plain locks of a client.
func plain(c *redlatch.Client, names ...string) []redlatch.Locker {
	var locks []redlatch.Locker
	for _, name := range names {
		locks = append(locks, rlock.New(c, name))
	}
	return locks
}

// all is a multi-lock of plain locks.
func all(c *redlatch.Client, names ...string) *multilock.Lock {
	return multilock.New(plain(c, names...)...)
}

// twoServers is a multi-lock of a on one server and b on another one, with their clients.
func twoServers(t *testing.T) (one, two *redistest.Server, here, there *redlatch.Client, l *multilock.Lock) {
	t.Helper()
	one, here = fixture.StartServer(t)
	two, there = fixture.StartServer(t)
	return one, two, here, there, multilock.New(rlock.New(here, "a"), rlock.New(there, "b"))
}

// takeTurns lets each lock be taken and released by a goroutine of its own. None stops before all
// have had their turns. No two of the locks may be held at a time.
func takeTurns(t *testing.T, turns int, locks ...*multilock.Lock) {
	t.Helper()
	var inside, waiting atomic.Int64
	waiting.Store(int64(len(locks)))
	var work sync.WaitGroup
	for i, l := range locks {
		work.Go(func() {
			for turn := 1; waiting.Load() > 0; turn++ {
				err := redlatch.Do(t.Context(), l, func(context.Context) error {
					if inside.Add(1) > 1 {
						t.Error("two are inside")
					}
					inside.Add(-1)
					return nil
				}, redlatch.WithWait(8*fixture.Patience)) // for up to a hundred sections of the others
				if err != nil {
					t.Errorf("caller %d, turn %d: %v", i, turn, err)
					waiting.Store(0)
				}
				if turn == turns {
					waiting.Add(-1)
				}
			}
		})
	}
	work.Wait()
}

type forcible interface {
	ForceUnlock(context.Context) (bool, error)
}

func forceUnlock(t *testing.T, l redlatch.Locker) {
	t.Helper()
	freed, err := l.(forcible).ForceUnlock(t.Context())
	require.NoError(t, err)
	require.True(t, freed)
}

// servers are independent of each other, each behind a relay. They are in the order in which
// callers wait for them.
type servers struct {
	of     []*redistest.Server
	relays []*redistest.Relay
}

func startServers(t *testing.T) servers {
	t.Helper()
	return startSoManyServers(t, 3)
}

func startSoManyServers(t *testing.T, n int) servers {
	t.Helper()
	of := make(map[*redistest.Relay]*redistest.Server)
	for range n {
		server := redistest.Start(t)
		of[redistest.NewRelay(t, server)] = server
	}
	var s servers
	s.relays = slices.SortedFunc(maps.Keys(of), func(a, b *redistest.Relay) int { return strings.Compare(a.URL(), b.URL()) })
	for _, relay := range s.relays {
		s.of = append(s.of, of[relay])
	}
	return s
}

// process is a red lock of one name over all servers, with the clients and members that it is made
// of.
type process struct {
	*multilock.Lock
	clients []*redlatch.Client
	members []redlatch.Locker
	seen    fixture.Events
}

func (s servers) process(t *testing.T, changes ...func(*config.Config)) process {
	t.Helper()
	p := process{seen: make(fixture.Events, 10_000)}
	for _, relay := range s.relays {
		c := fixture.Observed(t, relay.URL(), p.seen, changes...)
		p.clients, p.members = append(p.clients, c), append(p.members, rlock.New(c, key))
	}
	p.Lock = redOf(p.members)
	return p
}

// redOf returns a RedLock of members that are in the common order. It lists the first member last,
// so that no member has the same position in both orders.
func redOf(members []redlatch.Locker) *multilock.Lock {
	return multilock.NewRed(rotated(members, 1)...)
}

func rotated(members []redlatch.Locker, first int) []redlatch.Locker {
	return slices.Concat(members[first:], members[:first])
}

// member is what errors call the member at server i; see redOf.
func (p process) member(i int) string {
	return fmt.Sprint("member ", (i+len(p.members)-1)%len(p.members)+1)
}

// warm makes the scripts known to the servers, so that each request is a single command.
func (p process) warm(t *testing.T) {
	t.Helper()
	hold := fixture.Take(t, p.Lock, redlatch.WithLease(time.Minute))
	require.NoError(t, hold.Extend(t.Context(), time.Hour))
	fixture.Release(t, hold)
}

// holders is on how many servers the lock is held.
func (s servers) holders(t *testing.T) (n int) {
	t.Helper()
	for _, server := range s.of {
		n += int(server.Do(t, "EXISTS", key).Int())
	}
	return n
}
