package upkeep

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

const (
	// A record outlasts the lease by the hold's age, within these bounds. So an old hold is written
	// rarely, and the record of a young one does not stay for long after a crash.
	leastSurplus = time.Minute
	mostSurplus  = 10 * time.Minute
	// rewriteAt is the surplus at which a record is written again. It leaves time for two retries.
	rewriteAt = 3 * recordEvery
	// longestCover bounds how much of a lease one write covers. Nobody deletes the record of a dead
	// process, also not when the lock is freed by force.
	longestCover = 24 * time.Hour
	// recordsAtOnce keeps a pipeline short, because renewals share its connection.
	recordsAtOnce = 100
	// closeLimit is how long Close waits for the last deletions.
	closeLimit = 250 * time.Millisecond
)

// record is the client's view of one record's key.
type record struct {
	key      string
	sighting // the zero value once the holder has gone, and the key is to be deleted

	answered write         // the latest write that the server has applied or refused
	goneAt   clock.Instant // from when the key can't exist; 0 if no write can have run
	inFlight bool          // a batch has the record; a deletion must not overtake a write
}

// write describes one SET of a record. The zero value stands for a deletion.
type write struct {
	site    *lifetime.Site
	since   clock.Instant
	expires clock.Instant
	master  *topology.Node // a later master may lack the write
}

// change is one request of a batch.
type change struct {
	record *record
	write  write
	err    error
}

func (c *change) deletes() bool { return c.write == write{} }

// batch has one round's changes for one master. Each batch has its own goroutine, so a silent
// master delays no other.
type batch struct {
	master  *topology.Node
	changes []change
	tried   int // so many changes have a result
}

func (r *Recorder) recordOf(h Lasting) *record {
	resource, _ := h.Resource()
	key := luacall.RecordKey(resource.Key, h.Holder())
	if r.records[key] == nil {
		r.records[key] = &record{key: key}
	}
	return r.records[key]
}

// due returns the change that the record needs at its master now, if any.
func (rec *record) due(master *topology.Node, now clock.Instant) (c change, due bool) {
	if rec.hold == nil {
		return change{record: rec}, true
	}
	covered := min(rec.leaseEnd, now.Add(longestCover))
	next := write{rec.site, rec.since, rec.answered.expires, master}
	if next == rec.answered && next.expires >= covered.Add(rewriteAt) {
		return change{}, false
	}
	next.expires = covered.Add(min(max(now.Sub(rec.since), leastSurplus), mostSurplus))
	return change{record: rec, write: next}, true
}

// plan returns the due changes for the masters that have no batch in flight. It forgets the records
// that have neither a holder nor a key.
func (r *Recorder) plan(now clock.Instant) map[*topology.Node]*batch {
	batches := make(map[*topology.Node]*batch)
	for _, key := range slices.Sorted(maps.Keys(r.records)) {
		rec := r.records[key]
		if rec.inFlight {
			continue
		}
		if rec.hold == nil && now >= rec.goneAt {
			delete(r.records, key)
			continue
		}
		master := r.session.Servers.Master(key)
		c, due := rec.due(master, now)
		if !due || master == nil || r.busy[master] {
			continue
		}
		if batches[master] == nil {
			batches[master] = &batch{master: master}
		}
		batches[master].changes = append(batches[master].changes, c)
	}
	return batches
}

// start sends each batch in the background. The caller must receive the batches from r.sent.
func (r *Recorder) start(ctx context.Context, batches map[*topology.Node]*batch) {
	for master, b := range batches {
		r.busy[master] = true
		for _, c := range b.changes {
			c.record.inFlight = true
		}
		r.session.Go(func() {
			r.send(ctx, b)
			r.sent <- b
		})
	}
}

// send runs a batch, one pipeline at a time. It stops when the master does not answer.
func (r *Recorder) send(ctx context.Context, b *batch) {
	for changes := range slices.Chunk(b.changes, recordsAtOnce) {
		calls := make([]luacall.Call[string], len(changes))
		for i := range changes {
			calls[i] = r.command(&changes[i])
		}
		answered := false
		for i, result := range runCommands(ctx, r.session, calls) {
			changes[i].err = result.Err
			answered = answered || isFinal(result.Err)
		}
		b.tried += len(changes)
		if !answered {
			return
		}
	}
}

func (r *Recorder) command(c *change) luacall.Call[string] {
	if c.deletes() {
		return luacall.DeleteRecord(c.record.key)
	}
	now, site := r.session.Now(), c.write.site
	stored := luacall.Record{Age: now.Sub(c.write.since), Process: r.process, Code: site.Code, Duty: site.Use == lifetime.ForDuty}
	return luacall.SetRecord(c.record.key, stored, max(c.write.expires.Sub(now), time.Millisecond))
}

// isFinal reports whether the server has applied a request, or has refused it for a lasting reason,
// such as an ACL rule. Any other request is repeated in the next round.
func isFinal(err error) bool {
	return err == nil || reply.Of(err).Is() && !fault.Retryable(err) && !topology.Unsettled(err)
}

// finish applies the results of a batch.
func (r *Recorder) finish(b *batch) {
	delete(r.busy, b.master)
	for _, c := range b.changes {
		c.record.inFlight = false
	}
	for _, c := range b.changes[:b.tried] {
		rec := c.record
		switch {
		case isFinal(c.err):
			rec.answered = c.write
		case !fault.RanNothing(c.err):
			rec.answered = write{} // the key has the old or the new state
		}
		switch {
		case c.deletes() && isFinal(c.err):
			rec.goneAt = 0
		case c.err == nil || !isFinal(c.err) && !fault.RanNothing(c.err):
			rec.goneAt = max(rec.goneAt, c.write.expires)
		}
	}
}

// deleteAtClose deletes the records of the holds that are over. A lock that Close leaves to expire
// keeps its record, because that lock still keeps others out.
func (r *Recorder) deleteAtClose() {
	r.awaitBatches()
	VisitHolds(r.session, maps.Values(r.records), func(rec *record) {
		if rec.hold != nil && rec.hold.LeftLocked() {
			delete(r.records, rec.key)
		}
		rec.sighting = sighting{}
	})
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	r.start(ctx, r.plan(r.session.Now()))
	r.awaitBatches()
	clear(r.records)
	clear(r.byHold)
}

func (r *Recorder) awaitBatches() {
	for len(r.busy) > 0 {
		r.finish(<-r.sent)
	}
}

// runCommands sends commands with one key each, within one command timeout. Unlike session.All, it
// follows a key whose hash slot is moving, and still works while the client closes.
func runCommands(ctx context.Context, s *session.Session, calls []luacall.Call[string]) []luacall.Result[string] {
	limit := session.WithTimeout(ctx, s.Timeouts.Command)
	defer limit.End()
	results := topology.RunAll(limit, s.Servers, calls)
	for i := range results {
		result := &results[i]
		if topology.Unsettled(result.Err) && limit.Err() == nil {
			result.Value, result.Err = topology.Run(limit, s.Servers, calls[i])
		}
		if result.Err != nil {
			result.Err = fault.OfRequest(result.Err)
		}
	}
	return results
}
