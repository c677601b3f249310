//nolint:testifylint // the scenes run in goroutines of their own, where require must not be used
package clients_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// The queues of a client share many records, and each record must keep the locks apart. So here one
// client of a cluster waits for many locks at once. Each scene is played at two locks, with the
// same kinds and values. The twin begins earlier, and stays blocked for longer. Meanwhile further
// locks are overloaded, and the first master is frozen.

const (
	keyPrefix = "app:"
	// The client gets no messages of locks with this word in their name.
	mute = "mute"
	// Scenes begin when the other locks are in trouble, and end before that trouble does.
	scenesBegin, troubleEnds = 3 * time.Second, 6 * time.Second
)

// scene is a stage for one lock among many.
type scene struct {
	*stage
	name   string
	master *redistest.Node
	freed  time.Duration // when the lock's obstacle goes away
}

// soonAfter checks that a call has begun its work within d after the time at.
func (s scene) soonAfter(at, d time.Duration, c *arrival) {
	s.Helper()
	assert.NoError(s, c.err, s.name)
	assert.True(s, c.got >= at && c.got <= at+d, "%s: got the lock at %v, and not within %v after %v", s.name, c.got, d, at)
}

func exclusiveKinds() map[string]fixture.MakeLock {
	kinds := fixture.EveryKind()
	delete(kinds, "read")
	delete(kinds, "multi") // its waiters have no order
	kinds["spin"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return rlock.New(c, name, rlock.Spin(rlock.ConstantSpin(100*msec)))
	}
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	return kinds
}

func scenes() map[string]func(scene) {
	all := map[string]func(scene){
		"values": scene.groupsShareAValue, "lists": scene.waitersLeaveTheirLists, "latch": scene.latchOpens,
		mute + " release": scene.releaseIsNotHeard, mute + " writer": scene.writerLeavesUnheard,
	}
	for kind, lock := range exclusiveKinds() {
		all[kind] = func(s scene) { s.waitersKeepTheirOrder(lock) }
	}
	return all
}

// Two waiters give up. Of the others, one is as old as those, and one has hardly any time to spare.
func (s scene) waitersKeepTheirOrder(lock fixture.MakeLock) {
	s.holdUntil(lock(s.other, s.name), s.freed)
	cancelled := &arrival{at: 50 * msec, patience: patience{cancel: 500 * msec}}
	limited := &arrival{at: 450 * msec, patience: patience{wait: 200 * msec}}
	staying := []*arrival{
		{at: 100 * msec, patience: patience{cancel: time.Minute}, work: msec},
		{at: 150 * msec, patience: patience{cancel: time.Minute}, work: msec},
		{at: 400 * msec, patience: patience{deadline: s.freed - 250*msec}, work: msec},
		{at: 500 * msec, work: msec},
	}
	served := s.lock(lock(s.client, s.name), append([]*arrival{cancelled, limited}, staying...)...)
	assert.ErrorIs(s, cancelled.err, context.Canceled, s.name)
	assert.ErrorIs(s, limited.err, redlatch.ErrNotAcquired, s.name)
	assert.NotErrorIs(s, limited.err, redlatch.ErrUnavailable, s.name)
	assert.Len(s, served, len(staying), s.name)
	for i, c := range staying {
		s.soonAfter(s.freed, 150*msec, c)
		assert.GreaterOrEqual(s, c.got, staying[max(i-1, 0)].got, "%s: the order", s.name)
	}
}

func (s scene) groupsShareAValue() {
	s.holdUntil(grouped.New(s.other, s.name, "a"), s.freed)
	calls := readers(3, 50*msec, patience{wait: time.Minute})
	s.play(calls, func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
		return redlatch.Run(ctx, grouped.New(s.client, s.name, "a", c.at.String()), func(context.Context) error {
			c.got = time.Since(s.began)
			return nil
		}, opts...)
	})
	for _, c := range calls {
		s.soonAfter(s.freed, 200*msec, c)
	}
}

// Each set of values has a wait list of its own, which ends with its last entry.
func (s scene) waitersLeaveTheirLists() {
	hold := redlatchtest.Hold(s, grouped.New(s.other, s.name, "a", "b"))
	lists := func() int {
		return len(slices.DeleteFunc(s.master.Snapshot(s).Entries, func(e redistest.Entry) bool {
			return !strings.HasPrefix(e.Key, luacall.WaitListKey(keyPrefix+s.name, ""))
		}))
	}
	s.at(0, func() { s.lock(grouped.New(s.client, s.name, "a"), &arrival{patience: patience{cancel: s.freed / 2}}) })
	s.at(s.freed/4, func() { assert.Equal(s, 2, lists(), s.name) })
	s.at(s.freed*3/4, func() { assert.Equal(s, 1, lists(), s.name) })
	s.lock(grouped.New(s.client, s.name, "b"), &arrival{patience: patience{cancel: s.freed}})
	time.Sleep(10 * msec)
	assert.Zero(s, lists(), s.name)
	assert.NoError(s, hold.Unlock(s.Context()))
}

func (s scene) latchOpens() {
	_, err := countdown.New(s.other, s.name).TrySetCount(s.Context(), 1)
	assert.NoError(s, err)
	s.at(s.freed, func() { assert.NoError(s, countdown.New(s.other, s.name).CountDown(s.Context())) })
	calls := readers(3, 50*msec, patience{deadline: time.Minute})
	s.play(calls, func(ctx context.Context, c *arrival, _ ...redlatch.AcquireOption) error {
		defer func() { c.got = time.Since(s.began) }()
		return countdown.New(s.client, s.name).Wait(ctx)
	})
	for _, c := range calls {
		s.soonAfter(s.freed, 10*msec, c)
	}
}

// The deadline poll of the first reader finds the lock free, and wakes each of the other readers.
func (s scene) releaseIsNotHeard() {
	const limit = 3 * time.Second
	s.holdUntil(rwlock.New(s.other, s.name).Write(), s.freed)
	calls := append(readers(1, 50*msec, patience{wait: limit}), readers(3, 100*msec, patience{cancel: time.Minute})...)
	s.lock(rwlock.New(s.client, s.name).Read(), calls...)
	for _, c := range calls {
		s.soonAfter(s.freed, limit+50*msec-s.freed, c)
	}
}

// The writer's first round would hold the readers back for 2 s.
func (s scene) writerLeavesUnheard() {
	leaves := s.freed - 500*msec
	hold := redlatchtest.Hold(s, rwlock.New(s.client, s.name).Read())
	s.at(10*msec, func() { s.lock(rwlock.New(s.other, s.name).Write(), &arrival{patience: patience{cancel: leaves}}) })
	calls := readers(3, 300*msec, patience{cancel: time.Minute})
	s.lock(rwlock.New(s.client, s.name).Read(), calls...)
	for _, c := range calls {
		s.soonAfter(leaves, 600*msec, c)
	}
	assert.NoError(s, hold.Unlock(s.Context()))
}

// neighbourhood is a cluster, the client under test, and the client of another service.
type neighbourhood struct {
	*testing.T
	cluster       *redistest.Cluster
	frozen        *redistest.Node // has the first slot, to which a key that was left out would lead
	client, other *redlatch.Client
}

func newNeighbourhood(t *testing.T) neighbourhood {
	cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0), redistest.WithRelays())
	behind := make(map[string]string)
	for _, master := range cluster.Masters(t) {
		master.Relay().OnMessage(func(m redistest.Message) bool { return !strings.Contains(m.Channel, mute) })
		behind[master.Relay().Addr()] = master.Server.Addr()
	}
	cfg := config.Config{Servers: cluster.Servers(), NameMapper: config.PrefixMapper(keyPrefix), FallbackPoll: time.Hour}
	client := fixture.Client(t, cfg, nil)
	cfg.NATMapper = func(addr string) string { return cmp.Or(behind[addr], addr) } // so it gets all messages
	return neighbourhood{t, cluster, cluster.MasterOf(t, ""), client, fixture.Client(t, cfg, nil)}
}

// scene returns a scene whose lock is at the frozen master, or at another one.
func (n neighbourhood) scene(title string, atFrozen bool) scene {
	for i := 0; ; i++ {
		name := fmt.Sprint(title, ":", i)
		if master := n.cluster.MasterOf(n, keyPrefix+name); (master == n.frozen) == atFrozen {
			return scene{stage: &stage{T: n.T, client: n.client, other: n.other}, name: name, master: master}
		}
	}
}

// overloaded offers a lock three times the calls that it can serve.
func overloaded(p patience) func(scene) {
	return func(s scene) {
		calls := atRandom(arrival{at: msec, patience: p, work: 250 * msec}, 12, troubleEnds)
		s.serve(rlock.New(s.client, s.name), calls...)
		assert.Less(s, percentWith(nil, calls), 60.0, s.name)
	}
}

// The first calls leave orphaned grants, and the later ones wait for credits.
func (s scene) masterFreezes() {
	lock := fairlock.New(s.client, s.name)
	assert.NoError(s, redlatch.Run(s.Context(), lock, noWork))
	s.master.Stop(s)
	calls := steadily(10*msec, 2*time.Second, patience{deadline: 300 * msec})
	assert.Empty(s, s.lock(lock, calls...))
}

func TestWaitersNoticeNothingOfOtherLocks(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		n := newNeighbourhood(t)
		began := time.Now()
		var all sync.WaitGroup
		plan := func(s scene, at, freed time.Duration, play func(scene)) {
			all.Go(func() {
				time.Sleep(at - time.Since(began))
				s.began = time.Now()
				s.freed = freed
				play(s)
			})
		}
		plan(n.scene("hang-ups", false), 0, 0, overloaded(patience{cancel: time.Second}))
		plan(n.scene("deadlines", false), 0, 0, overloaded(patience{deadline: time.Second}))
		plan(n.scene("frozen", true), scenesBegin-time.Second, 0, scene.masterFreezes)
		for title, play := range scenes() {
			plan(n.scene(title+" twin", false), scenesBegin-20*msec, 2500*msec, play)
			plan(n.scene(title, false), scenesBegin, time.Second, play)
		}
		all.Wait()
		n.frozen.Cont(t)
	})
}
