package sim_test

import (
	"sync/atomic"
	_ "unsafe" // for go:linkname
)

// randomness is where the Go runtime has its random numbers from, if scripts/simulate.sh has built
// the test. Otherwise nobody reads it.
//
//go:linkname randomness runtime.simulation
var randomness struct{ seed, drawn uint64 }

// threads is the client's counter of threads. Each schedule begins it anew, since thread ids are in
// the trace.
//
//go:linkname threads github.com/redlatch/redlatch/internal/ownership.threadCounter
var threads atomic.Int64
