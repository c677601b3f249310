package locking

import (
	"bytes"
	"io"
	"sync"
)

// backlog is a writer that never blocks. It writes to out in the background, in order. The backlog
// has no limit, because reports are few.
type backlog struct {
	out io.Writer

	mu   sync.Mutex    // guards last
	last chan struct{} // closed after the latest write
}

func newBacklog(out io.Writer) *backlog {
	b := &backlog{out: out, last: make(chan struct{})}
	close(b.last)
	return b
}

func (b *backlog) Write(p []byte) (int, error) {
	text := bytes.Clone(p)
	done := make(chan struct{})
	b.mu.Lock()
	defer b.mu.Unlock()
	previous := b.last
	b.last = done
	go func() {
		defer close(done)
		<-previous
		_, _ = b.out.Write(text) // stderr may be closed
	}()
	return len(p), nil
}

// written returns a channel that is closed once all earlier writes have ended.
func (b *backlog) written() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}
