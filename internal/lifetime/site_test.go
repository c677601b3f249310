package lifetime_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/lifetime"
)

// Each acquisition pays for this once.
func BenchmarkNoteCallers(b *testing.B) {
	var links lifetime.HoldTracker
	lock := func() { links.SetSiteFromCallers(2) }
	b.ReportAllocs()
	for b.Loop() {
		func() { lock() }()
	}
}
