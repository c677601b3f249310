package multilock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// fleet is three processes that work under one lock without a pause.
type fleet struct {
	t                *testing.T
	stops            [3]func()
	sections         [3]atomic.Int64
	inside, overlaps atomic.Int64
}

// rollOut replaces each process in turn by one that takes the lock on all of these servers. In each
// mix of versions, every process must get the lock.
func (f *fleet) rollOut(servers ...*redistest.Server) {
	for i, stop := range f.stops {
		if stop != nil {
			stop()
		}
		f.start(i, servers)
		for j := range f.stops {
			before := f.sections[j].Load()
			served := func() bool { return f.stops[j] == nil || f.sections[j].Load() > before }
			require.Eventually(f.t, served, 10*time.Second, 100*time.Millisecond, "process %d, after process %d was replaced", j, i)
		}
	}
}

func (f *fleet) start(i int, servers []*redistest.Server) {
	var members []redlatch.Locker
	for _, s := range servers {
		members = append(members, rlock.New(fixture.Open(f.t, s.URL()), key))
	}
	lock := members[0]
	if len(members) > 1 {
		lock = multilock.New(members...)
	}
	life, end := context.WithCancel(f.t.Context())
	done := make(chan struct{})
	f.stops[i] = func() { end(); <-done }
	f.t.Cleanup(f.stops[i])
	go func() {
		defer close(done)
		for life.Err() == nil && assert.NoError(f.t, redlatch.Do(context.WithoutCancel(life), lock, f.work)) {
			f.sections[i].Add(1)
		}
	}()
}

func (f *fleet) work(context.Context) error {
	if f.inside.Add(1) > 1 {
		f.overlaps.Add(1)
	}
	time.Sleep(100 * time.Millisecond)
	f.inside.Add(-1)
	return nil
}

func TestMoveToANewRedis_HasNoOverlapWithAStepOnBothServers(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, two := redistest.Start(t), redistest.Start(t)
		f := &fleet{t: t}
		f.rollOut(one)
		f.rollOut(one, two)
		f.rollOut(two)
		// Members are taken in the order of their addresses, so the way back is another case.
		f.rollOut(two, one)
		f.rollOut(one)
		require.Zero(t, f.overlaps.Load())

		f.rollOut(two)
		require.Positive(t, f.overlaps.Load(), "without that step")
	})
}
