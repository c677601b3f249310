package interop

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
)

// worker takes a lock again and again.
type worker struct {
	owner
	inside *section // of the worker's lock
	done   atomic.Int64
	failed atomic.Int64 // calls, in Java
	double atomic.Int64 // releases that left the lock held, in Java
}

// workThroughFailover has 16 owners, in clients of both languages, work under two locks while the
// master dies. No two are ever inside together, no call fails in Go, and all go on at the new
// master.
//
// In Java a call can fail in a failover, and then the lock lasts for its TTL. Or an acquisition
// counts twice, because Redisson sends it again when the reply was lost. So an application releases
// the lock until it is not held.
func workThroughFailover(t *testing.T, f failover) {
	const each = 3 // sections of each worker, before the failover and after it
	var workers []*worker
	var names []string
	for _, k := range []kind{plain, write} {
		name, inside := "{"+lockName+"}:"+k.name, new(section)
		names = append(names, name)
		for range 2 {
			c := f.clients(t)
			for range 2 {
				workers = append(workers, &worker{owner: c.goOwner(k, name), inside: inside},
					&worker{owner: c.javaOwner(t, k, name), inside: inside})
			}
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	var over atomic.Bool
	var work sync.WaitGroup
	for _, w := range workers {
		work.Go(func() {
			for !over.Load() && ctx.Err() == nil && !t.Failed() {
				w.work(ctx, t)
			}
		})
	}
	t.Cleanup(func() { cancel(); work.Wait() })

	awaitSections(t, workers, each)
	dead := f.MasterOf(t, lockName)
	dead.Kill(t)
	newMaster := f.AwaitNewMaster(t, dead)
	awaitSections(t, workers, each)
	over.Store(true)
	work.Wait()
	require.False(t, t.Failed())
	require.Eventually(t, func() bool { return newMaster.Do(t, "EXISTS", names[0], names[1]).Int() == 0 },
		time.Minute, 20*time.Millisecond, "a lock stays behind")

	var done, failed, double int64
	for _, w := range workers {
		done, failed, double = done+w.done.Load(), failed+w.failed.Load(), double+w.double.Load()
	}
	t.Logf("%d sections, 0 overlaps; in Java %d calls failed and %d locks were held after their release, in Go none",
		done, failed, double)
}

// awaitSections waits until each worker has done so many more sections.
func awaitSections(t *testing.T, workers []*worker, more int64) {
	t.Helper()
	goal := make(map[*worker]int64)
	for _, w := range workers {
		goal[w] = w.done.Load() + more
	}
	var behind []string
	if !assert.Eventually(t, func() bool {
		behind = nil
		for w, sections := range goal {
			if w.done.Load() < sections {
				behind = append(behind, w.field())
			}
		}
		return len(behind) == 0 || t.Failed()
	}, 90*time.Second, 5*time.Millisecond) {
		for _, w := range workers {
			t.Logf("%T %s has done %d of %d sections", w.owner, w.field(), w.done.Load(), goal[w])
		}
		require.Fail(t, "some workers do not go on", "%v", behind)
	}
}

func (w *worker) work(ctx context.Context, t *testing.T) {
	err := w.inside.run(ctx, t, w.owner, false)
	if err == nil {
		w.done.Add(1)
	}
	if _, java := w.owner.(*javaOwner); !java {
		// A failover can take longer than Unlock waits. The lock is released all the same.
		released := errors.Is(err, redlatch.ErrUnavailable) && strings.Contains(err.Error(), "not confirm the release")
		if err != nil && !released && ctx.Err() == nil {
			t.Errorf("a worker in Go fails: %v", err)
		}
		return
	}
	if err != nil && ctx.Err() == nil {
		w.failed.Add(1)
		w.releaseAll(ctx)
	} else if count, err := w.holdCount(ctx); err == nil && count > 0 {
		w.double.Add(1)
		w.releaseAll(ctx)
	}
}

func (w *worker) releaseAll(ctx context.Context) {
	for !errors.Is(w.unlock(ctx), errNotHeld) && ctx.Err() == nil {
	}
}
