package countdown_test

import (
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// A caller must not cost more in a crowd of ten times the size.
func BenchmarkCrowdAtAnOpenLatch(b *testing.B) {
	latch := countdown.New(fixture.Open(b, redistest.Start(b).URL(), fixture.Patient), "loaded")
	for _, callers := range []int{2000, 20_000} {
		b.Run(strconv.Itoa(callers), func(b *testing.B) {
			for b.Loop() {
				var all sync.WaitGroup
				for range callers {
					all.Go(func() { assert.NoError(b, latch.Wait(b.Context())) })
				}
				all.Wait()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*callers), "ns/caller")
		})
	}
}
