package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestThreeHostsDoTheJobOnceInEachInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		hosts := []*redlatch.Client{server.Client(), server.Client(), server.Client()}
		runs := 0
		for range 3 {
			for _, host := range hosts {
				_, err := once(t.Context(), host, func(context.Context) error { runs++; return nil })
				require.NoError(t, err)
				time.Sleep(time.Second) // their clocks differ
			}
			time.Sleep(10*time.Minute - 3*time.Second)
		}
		require.Equal(t, 3, runs)
	})
}

func TestOneHostDoesTheJobIfRedisIsAwayAtTheTick(t *testing.T) {
	t.Parallel()
	for _, frozen := range []bool{false, true} {
		for _, away := range []time.Duration{200 * time.Millisecond, 3500 * time.Millisecond, 20 * time.Second} {
			t.Run(fmt.Sprint("frozen ", frozen, " for ", away), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					server := redlatchtest.New(t)
					begin, end := server.Down, server.Up
					if frozen {
						begin, end = server.Freeze, server.Thaw
					}
					begin()
					time.AfterFunc(away, end)
					var runs atomic.Int32
					job := func(context.Context) error { runs.Add(1); return nil }
					tick := time.NewTicker(10 * time.Minute)
					defer tick.Stop()
					for want := range 2 { // the late run must not take the next interval away
						var hosts sync.WaitGroup
						for range 3 {
							hosts.Go(func() { assert.NoError(t, run(t.Context(), server.URL(), job)) })
						}
						hosts.Wait()
						require.EqualValues(t, want+1, runs.Load())
						<-tick.C
					}
				})
			})
		}
	}
}

func TestHostGivesUpIfRedisStaysAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		server.Down()
		began := time.Now()
		require.ErrorIs(t, run(t.Context(), server.URL(), report), redlatch.ErrUnavailable)
		require.Less(t, time.Since(began), time.Minute)
	})
}

func TestUnconfirmedReleaseDoesNotFailTheJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		done, err := once(t.Context(), server.Client(), func(context.Context) error { server.Down(); return nil })
		require.NoError(t, err)
		require.True(t, done)
	})
}
