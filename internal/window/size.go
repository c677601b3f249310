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
	// harmlessDelay is how much the round trip may grow under the usual load before a wide window is
	// cut. Renewals and releases are delayed as much.
	harmlessDelay = 200 * time.Millisecond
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
	pace      pace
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
	batched  bool          // the request has waited for replicas; trip is the server's time for its batch
}

// trips returns how many round trips the request can take: a batch waits for the batch before.
func (r sample) trips() int {
	if r.batched {
		return 2
	}
	return 1
}

// longestFlight returns how long requests such as r are in flight at most. r's reply arrives now.
func (r sample) longestFlight(now clock.Instant) time.Duration {
	return max(now.Sub(r.sent), r.trip*time.Duration(r.trips()))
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

// capAt limits the window from a slow or overdue reply until the next prompt reply. age is how long
// the request has been in flight. The cause may be a single pause or a longer route, so the limit
// leaves room for the requests in flight, and for the usual load at a harmless delay.
func (s *sizer) capAt(now clock.Instant, inFlight int, age time.Duration) {
	if s.limit == 0 {
		s.limit = max(inFlight, narrowestCap)
	}
	s.limit = max(s.limit, s.pace.usualInFlight(min(age, s.base+harmlessDelay)))
	s.slowAt = now
}

// observe takes the reply to one of the requests in flight. waiting counts the calls that wait for
// a credit.
func (s *sizer) observe(now clock.Instant, r sample, inFlight, waiting int) {
	s.pace.add(now, r.sent)
	trip := r.trip
	if s.base == 0 || trip < s.base {
		s.base = trip
	}
	if (s.size >= wide && s.limit == 0) || r.inFlight <= fewInFlight { // the client causes no queue
		s.jitter.add(now, min(trip-s.base, maxTolerance))
	}
	s.tolerance = min(minTolerance+2*s.jitter.mean, toleranceFor(r.timeLeft/time.Duration(r.trips())))
	target := s.target()
	if trip <= target {
		s.observePrompt(r)
		return
	}
	s.capAt(now, inFlight, r.longestFlight(now))
	if s.slowSince == 0 {
		s.slowSince = now
	}
	// A single pause of the server or the client delays many replies, which then arrive together.
	lasting := now.Sub(s.slowSince) >= minTolerance
	if lasting && r.sent >= s.cutAt && !s.isHarmless(now, r, inFlight+waiting) {
		s.cut(now, r, float64(target)/float64(trip))
	}
}

// isHarmless reports whether a wide window can stay wide after the slow reply r. That needs a
// moderate delay, a reply in time for its call, and no more open calls than the usual load brings.
//
// A longer or jittery route looks like that, and a cut would only make calls fail. An overload does
// not look like that for long, because the server's queue keeps growing.
func (s *sizer) isHarmless(now clock.Instant, r sample, openCalls int) bool {
	return s.size >= wide &&
		r.trip <= s.base+harmlessDelay &&
		now.Sub(r.sent) <= r.timeLeft &&
		openCalls <= s.pace.usualInFlight(r.longestFlight(now))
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
	// A base that leaves the calls no round trip to spare helps few of them, and could be the queue of
	// other clients.
	longestBase := r.timeLeft / time.Duration(r.trips()+1)
	if now.Sub(series.steady.since) >= rebaseAfter && series.steady.shortest <= longestBase {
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
