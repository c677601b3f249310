package main

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// compute leaves this process one processor, and keeps so many goroutines busy on it until stop is
// called. Redis has the other processors, so only the client lacks time. 0 changes nothing.
func compute(goroutines int) (stop func()) {
	if goroutines == 0 {
		return func() {}
	}
	processors := runtime.GOMAXPROCS(1)
	var stopped atomic.Bool
	var running sync.WaitGroup
	for range goroutines {
		running.Go(func() {
			for !stopped.Load() {
				continue // only preemption takes the processor away
			}
		})
	}
	return func() {
		stopped.Store(true)
		running.Wait()
		runtime.GOMAXPROCS(processors)
	}
}
