package conn

import (
	"context"
	"testing"
	"time"
)

// Watching the context of a request that is answered at once.
func BenchmarkWatcher(b *testing.B) {
	b.Run("lazy", func(b *testing.B) {
		b.ReportAllocs()
		var w ContextWatcher
		for b.Loop() {
			w.WatchRequest(b.Context()).StopWatching()
		}
	})
	b.Run("standard", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			ctx, cancel := context.WithTimeout(b.Context(), time.Second) // what Done makes of a lazy limit
			stop := context.AfterFunc(ctx, func() {})
			stop()
			cancel()
		}
	})
}
