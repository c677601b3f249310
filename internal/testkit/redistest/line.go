package redistest

import (
	"sync/atomic"
	"time"
)

// Line is how well a connection works, or all connections of a Relay, the later ones included. It
// is safe for concurrent use.
type Line struct {
	toServer, toClient atomic.Int64 // delays, in nanoseconds
	silent             atomic.Bool
	rate               atomic.Int64 // bytes a second in each direction; 0 for no limit
}

// Delay makes requests and replies take longer by these times, whatever was set before. Nothing
// waits for what is in front of it: a pipeline takes as long as one command.
func (l *Line) Delay(requests, replies time.Duration) {
	l.toServer.Store(int64(requests))
	l.toClient.Store(int64(replies))
}

// RoundTrip is Delay for an exact time from a request to its reply on the virtual clock, where the
// four hops through a relay take 0.4 ms by themselves.
func (l *Line) RoundTrip(d time.Duration) { l.Delay(d/2-2*hop, d/2-2*hop) }

// Limit lets each connection transfer so many bytes a second in each direction; 0 ends that.
func (l *Line) Limit(bytesPerSecond int64) { l.rate.Store(bytesPerSecond) }

// transfer is how long so many bytes take, in nanoseconds.
func (l *Line) transfer(bytes int) int64 {
	if rate := l.rate.Load(); rate > 0 {
		return int64(bytes) * int64(time.Second) / rate
	}
	return 0
}

// Silence loses from now on all that either side sends, the end of a connection included, while
// the connections stay open. Cut ends it.
func (l *Line) Silence() { l.silent.Store(true) }
