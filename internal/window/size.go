package window

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

const (
	// minTolerance and maxTolerance bound how much longer than the shortest round trip a prompt reply
	// may take.
	minTolerance = 50 * time.Millisecond
	maxTolerance = 250 * time.Millisecond
	// wide is the size at a healthy server, so that a sudden burst of calls need not wait.
	wide = 1024
	// widest bounds the growth. A distant server needs many requests in flight.
	widest = 10_000
	// narrowestCap keeps a single slow request from delaying a light load, see capAt.
	narrowestCap = 32
	// fewInFlight requests of a client add no noticeable delay to each other.
	fewInFlight = 4
	// calmAfter is how long a window stays narrow after the last sign of overload.
	calmAfter = time.Second
	// rebaseAfter is how long replies must stay slow and steady although the window has shrunk. Then
	// shrinking can't help: the server is further away, or has very many clients. The time is longer
	// than another client keeps the server's queue filled.
	rebaseAfter = time.Second
)

// sizer derives the size of a window from the round trips of its requests.
//
// The size moves in a sawtooth: it grows until replies are slow, and is then cut. All clients of a
// server see the slow replies at the same time, so they cut together, and the server's queue
// drains. That is why no client mistakes the queue of the others for distance.
type sizer struct {
	size      float64
	growth    float64       // for each prompt reply; 1 doubles the size in a round trip
	base      time.Duration // the shortest round trip since the last rebase; 0: no reply yet
	tolerance time.Duration // of the last reply
	jitter    jitter
	limit     int // on top of size, see capAt; 0: none

	slowAt    clock.Instant // the last slow or overdue reply
	slowSince clock.Instant // the first of the slow replies in a row; 0: the last reply was prompt
	cutAt     clock.Instant // the last cut
	cuts      cutSeries
}

// cutSeries describes the cuts since the last prompt reply to a request that was sent after a cut.
type cutSeries struct {
	fitting float64 // the size that the first cut has estimated; 0: there is no series
	steady  steadyTrips
}

// steadyTrips describes the latest round trips in a row that differ by no more than the tolerance.
// Distance makes round trips steady, whereas a queue at the server grows and drains.
type steadyTrips struct {
	since             clock.Instant
	shortest, longest time.Duration
}

func (t *steadyTrips) add(now clock.Instant, trip, tolerance time.Duration) {
	t.shortest, t.longest = min(t.shortest, trip), max(t.longest, trip)
	if t.longest-t.shortest > tolerance {
		*t = steadyTrips{since: now, shortest: trip, longest: trip}
	}
}

// sample describes one request whose reply has arrived.
type sample struct {
	sent     clock.Instant
	trip     time.Duration
	timeLeft time.Duration // of the call, when it asked for its credit
	inFlight int           // when the request was sent, including itself
}

// target is the longest round trip of a prompt reply.
func (s *sizer) target() time.Duration { return s.base + s.tolerance }

// toleranceFor returns the most jitter that is accepted for a call with so much time left. The wait
// for a credit must not be deducted from left. The client with the widest window would then also
// tolerate the longest queue, and the others would take that queue for distance.
func toleranceFor(left time.Duration) time.Duration {
	return min(max(left/4, minTolerance), maxTolerance)
}

// credits returns how many requests may be in flight.
func (s *sizer) credits() int {
	if s.limit > 0 {
		return min(s.limit, int(s.size))
	}
	return int(s.size)
}

// capAt follows the first sign of a slow server: a reply is slow or overdue. That may be a single
// pause, so the requests in flight need not become fewer, but they must not become more before
// the next prompt reply.
func (s *sizer) capAt(now clock.Instant, inFlight int) {
	if s.limit == 0 {
		s.limit = max(inFlight, narrowestCap)
	}
	s.slowAt = now
}

// observe takes the reply to one of the requests in flight.
func (s *sizer) observe(now clock.Instant, r sample, inFlight int) {
	trip := r.trip
	if s.base == 0 || trip < s.base {
		s.base = trip
	}
	if (s.size >= wide && s.limit == 0) || r.inFlight <= fewInFlight { // the client causes no queue
		s.jitter.add(now, min(trip-s.base, maxTolerance))
	}
	s.tolerance = min(minTolerance+2*s.jitter.mean, toleranceFor(r.timeLeft))
	target := s.target()
	if trip <= target {
		s.observePrompt(r)
		return
	}
	s.capAt(now, inFlight)
	if s.slowSince == 0 {
		s.slowSince = now
	}
	// A single pause of the server or the client delays many replies, which then arrive together.
	lasting := now.Sub(s.slowSince) >= minTolerance
	if lasting && r.sent >= s.cutAt {
		s.cut(now, r, float64(target)/float64(trip))
	}
}

func (s *sizer) observePrompt(r sample) {
	s.slowSince = 0
	s.limit = 0
	if r.sent < s.cutAt {
		return
	}
	if s.cuts.fitting > 0 { // the server's queue has drained
		s.size = s.cuts.fitting
		s.cuts = cutSeries{}
	}
	if float64(2*r.inFlight) >= s.size { // a size that is not used has proved nothing
		s.size = min(s.size+s.growth, widest)
	}
}

// cut follows a slow reply to a request that was sent after the last cut. share is the part of the
// requests in flight that the server could have answered promptly.
func (s *sizer) cut(now clock.Instant, r sample, share float64) {
	s.cutAt = now
	series := &s.cuts
	if series.fitting == 0 {
		s.size = max(min(s.size, float64(r.inFlight))*share*3/4, 1)
		s.growth = 0.25 // near the limit, doubling would overshoot by far
		*series = cutSeries{fitting: s.size, steady: steadyTrips{since: now, shortest: r.trip, longest: r.trip}}
		return
	}
	s.size = 1
	series.steady.add(now, r.trip, s.tolerance)
	// A base that leaves the calls no time helps none of them, and could be the queue of other
	// clients.
	if now.Sub(series.steady.since) >= rebaseAfter && series.steady.shortest <= r.timeLeft/2 {
		s.rebase()
	}
}

// rebase accepts a longer round trip as the shortest. The calls that have queued up meanwhile need
// a window that grows quickly.
func (s *sizer) rebase() {
	s.base = s.cuts.steady.shortest
	s.size = s.cuts.fitting
	s.growth = 1
	s.cuts = cutSeries{}
	s.slowSince = 0
}

// widen returns to the size of a healthy server.
func (s *sizer) widen() {
	s.size = max(s.size, wide)
	s.limit = 0
	s.growth = 1
	s.cuts = cutSeries{}
}
