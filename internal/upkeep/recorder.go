package upkeep

import (
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/clientname"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

const (
	// recordEvery is the time between two rounds, and the least age of a hold with a record.
	recordEvery = 5 * time.Second
	// recordsPerSite keeps a program that holds very many locks on purpose from filling the server.
	// The limit is for each site, so that such locks leave room for the record of a hung handler.
	recordsPerSite = 1000
)

// Lasting is a hold that can have a record.
type Lasting interface {
	Hold
	Links() *lifetime.Links
	// Holder names the holder as a reader finds it in Redis: an owner, or the id of a permit.
	Holder() string
	// LeftLocked reports whether Close has cancelled the hold, and has left its lock to expire.
	LeftLocked() bool
}

// HasLasting is a session.Part with holds.
type HasLasting interface {
	// VisitLasting calls visitLocked for each live hold that began at or before the instant began.
	// leaseEnd is about when Redis drops the hold without a renewal.
	VisitLasting(began clock.Instant, visitLocked func(h Lasting, since, leaseEnd clock.Instant))
}

// Recorder explains the holds that last. It stores a record beside each of them, which says since
// when, and by which process and code, the lock is held. It works in rounds, with requests of its
// own, so no call, renewal or release ever waits for a record. The rounds also log the locks that
// look stuck.
type Recorder struct {
	session  *session.Session
	off      atomic.Bool
	suspects suspects

	// Only the goroutine of Run uses the fields below.

	process string
	late    lateWork
	records map[string]*record      // by the record's key
	byHold  map[Lasting]*record     // the records whose holds were live in the latest round
	busy    map[*topology.Node]bool // the masters with a batch in flight
	sent    chan *batch             // gets each batch when its requests have returned
}

// RecorderOf returns the recorder of a session. The caller must not hold the client's mutex.
func RecorderOf(s *session.Session) *Recorder { return session.PartOf(s, newRecorder) }

func newRecorder(s *session.Session) *Recorder {
	return &Recorder{
		session:  s,
		suspects: suspects{all: make(map[suspectKey]*suspect)},
		records:  make(map[string]*record),
		byHold:   make(map[Lasting]*record),
		busy:     make(map[*topology.Node]bool),
		sent:     make(chan *batch),
	}
}

// SwitchOff is for a client that stands for a Java service. Call it before the first hold.
func (r *Recorder) SwitchOff() { r.off.Store(true) }

// Run works until the client has closed. Start it once, with Session.Go.
func (r *Recorder) Run() {
	r.process = clientname.Process(r.session.Config.OwnerLabel)
	rounds := time.NewTicker(recordEvery)
	defer rounds.Stop()
	for {
		select {
		case <-rounds.C:
			if !r.off.Load() {
				r.round()
			}
		case b := <-r.sent:
			r.finish(b)
		case <-r.session.Life.Done():
			r.deleteAtClose()
			return
		}
	}
}

// sighting is a hold as one round has seen it.
type sighting struct {
	hold     Lasting
	site     *lifetime.Site
	since    clock.Instant
	leaseEnd clock.Instant
}

func (r *Recorder) round() {
	now := r.session.Now()
	known, fresh := r.visit(now)
	r.session.Mu.Lock()
	closed := r.session.StateLocked() == session.Closed
	r.session.Mu.Unlock()
	if closed {
		return // Close hides all holds, although their locks may stay
	}
	for _, rec := range r.byHold {
		rec.sighting = sighting{}
	}
	clear(r.byHold)
	for rec, seen := range known {
		r.adopt(rec, seen)
	}
	for _, seen := range fresh {
		r.adopt(r.recordOf(seen.hold), seen)
	}
	r.start(r.session.Life, r.plan(now))
	r.suspects.startLooks(r.session, now)
}

// visit returns the lasting holds that have a record, and those that there is room for.
func (r *Recorder) visit(now clock.Instant) (known map[*record]sighting, fresh []sighting) {
	known = make(map[*record]sighting, len(r.byHold))
	counts := make(map[*lifetime.Site]int)
	for _, rec := range r.byHold {
		counts[rec.site]++
	}
	for _, part := range session.PartsWith[HasLasting](r.session) {
		part.VisitLasting(now.Add(-recordEvery), func(h Lasting, since, leaseEnd clock.Instant) {
			seen := sighting{h, h.Links().Whole().Site(), since, leaseEnd}
			r.late.noteLocked(seen, now)
			if rec := r.byHold[h]; rec != nil {
				known[rec] = seen
			} else if counts[seen.site] < recordsPerSite {
				counts[seen.site]++
				fresh = append(fresh, seen)
			}
		})
	}
	r.late.endRound()
	return known, fresh
}

// adopt makes a record describe a hold. An owner with several holds has one record, which describes
// the oldest hold, and lasts for the longest lease.
func (r *Recorder) adopt(rec *record, seen sighting) {
	leaseEnd := max(rec.leaseEnd, seen.leaseEnd)
	if rec.hold == nil || seen.since < rec.since {
		delete(r.byHold, rec.hold)
		r.byHold[seen.hold] = rec
		rec.sighting = seen
	}
	rec.leaseEnd = leaseEnd
}

// Rerouted is part of session.Part. Each round compares the masters anyway.
func (*Recorder) Rerouted(func(key string) bool) {}

// CountsLocked is part of session.Part. A shutdown does not wait for records.
func (*Recorder) CountsLocked() session.Counts { return session.Counts{} }

// AppendHolds is part of session.Part. A recorder has no holds of its own.
func (*Recorder) AppendHolds(list []session.Live) []session.Live { return list }

// EndHoldsLocked is part of session.Part.
func (*Recorder) EndHoldsLocked() {}
