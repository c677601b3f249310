package longhold

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/upkeep"
)

const (
	// A record outlasts the lease by the hold's age, within these bounds. That extra time is the
	// record's surplus. So the record of an old hold is written rarely, and the record of a young hold
	// does not stay for long after a crash.
	minRecordSurplus = time.Minute
	maxRecordSurplus = 10 * time.Minute
	// rewriteAtSurplus is the surplus at which a record is written again. This surplus leaves time for
	// two retries.
	rewriteAtSurplus = 3 * recordInterval
	// maxCoveredLease bounds how much of a lease one write covers. Nobody deletes the record of a dead
	// process, also not when the lock is freed by force.
	maxCoveredLease = 24 * time.Hour
	// maxRecordsPerPipeline keeps a pipeline short, because renewals share its connection.
	maxRecordsPerPipeline = 100
	// deleteAtCloseTimeout is how long Close waits for the last deletions.
	deleteAtCloseTimeout = 250 * time.Millisecond
)

// keyState is what the client knows about the key of one record.
type keyState struct {
	key          string
	holdSnapshot // the recorded hold; zero once the holder has gone, and the key must be deleted

	lastAnswered recordWrite   // the latest write that the server has applied or refused
	keyGoneAt    clock.Instant // when the key has certainly expired; 0 if no write can have run
	inFlight     bool          // a batch is changing the record; a deletion must not overtake a write
}

// recordWrite describes one SET of a record. The zero value stands for a deletion.
type recordWrite struct {
	site    *lifetime.CallSite
	since   clock.Instant
	expires clock.Instant
	master  *topology.Node // a later master may lack the write
}

// recordChange is one request of a batch.
type recordChange struct {
	record *keyState
	write  recordWrite
	err    error
}

func (c *recordChange) deletes() bool { return c.write == recordWrite{} }

// changeBatch has one round's changes for one master. Each batch has its own goroutine, so a silent
// master delays no other master.
type changeBatch struct {
	master      *topology.Node
	changes     []recordChange
	resultCount int // how many of the changes have a result
}

// keyStateOf returns the state of the key for the record of h, and creates that state if needed.
func (r *Recorder) keyStateOf(h session.Hold) *keyState {
	resource, _ := h.Resource()
	key := luacall.RecordKey(resource.Key, h.HolderID())
	if r.records[key] == nil {
		r.records[key] = &keyState{key: key}
	}
	return r.records[key]
}

// dueChange returns the change that the record needs at its master now, if any.
func (rec *keyState) dueChange(master *topology.Node, now clock.Instant) (c recordChange, due bool) {
	if rec.hold == nil {
		return recordChange{record: rec}, true
	}
	covered := min(rec.leaseEnd, now.Add(maxCoveredLease))
	next := recordWrite{rec.site, rec.since, rec.lastAnswered.expires, master}
	if next == rec.lastAnswered && next.expires >= covered.Add(rewriteAtSurplus) {
		return recordChange{}, false
	}
	next.expires = covered.Add(min(max(now.Sub(rec.since), minRecordSurplus), maxRecordSurplus))
	return recordChange{record: rec, write: next}, true
}

// planBatches returns the due changes for the masters that have no batch in flight. It forgets the
// records that have neither a holder nor a key.
func (r *Recorder) planBatches(now clock.Instant) map[*topology.Node]*changeBatch {
	batches := make(map[*topology.Node]*changeBatch)
	for _, key := range slices.Sorted(maps.Keys(r.records)) {
		rec := r.records[key]
		if rec.inFlight {
			continue
		}
		if rec.hold == nil && now >= rec.keyGoneAt {
			delete(r.records, key)
			continue
		}
		master := r.session.Servers.Master(key)
		c, due := rec.dueChange(master, now)
		if !due || master == nil || r.busyMasters[master] {
			continue
		}
		if batches[master] == nil {
			batches[master] = &changeBatch{master: master}
		}
		batches[master].changes = append(batches[master].changes, c)
	}
	return batches
}

// startBatches sends each batch in the background. The caller must receive the batches from
// r.finishedBatches.
func (r *Recorder) startBatches(ctx context.Context, batches map[*topology.Node]*changeBatch) {
	for master, b := range batches {
		r.busyMasters[master] = true
		for _, c := range b.changes {
			c.record.inFlight = true
		}
		r.session.Go(func() {
			r.sendBatch(ctx, b)
			r.finishedBatches <- b
		})
	}
}

// sendBatch runs a batch, one pipeline at a time. It stops after a pipeline without a final reply.
func (r *Recorder) sendBatch(ctx context.Context, b *changeBatch) {
	for changes := range slices.Chunk(b.changes, maxRecordsPerPipeline) {
		calls := make([]luacall.Call[string], len(changes))
		for i := range changes {
			calls[i] = r.commandFor(&changes[i])
		}
		answered := false
		for i, result := range runCommands(ctx, r.session, calls) {
			changes[i].err = result.Err
			answered = answered || isFinal(result.Err)
		}
		b.resultCount += len(changes)
		if !answered {
			return
		}
	}
}

func (r *Recorder) commandFor(c *recordChange) luacall.Call[string] {
	if c.deletes() {
		return luacall.DeleteRecord(c.record.key)
	}
	now, site := r.session.Now(), c.write.site
	stored := luacall.Record{Age: now.Sub(c.write.since), Process: r.process, Code: site.Location, LastsOnPurpose: site.Purpose.IsMeantToLastLong()}
	return luacall.SetRecord(c.record.key, stored, max(c.write.expires.Sub(now), time.Millisecond))
}

// isFinal reports whether the server has applied a request, or has refused it for a lasting reason,
// such as an ACL rule. Any other request is repeated in the next round, also at a full memory.
func isFinal(err error) bool {
	r := reply.FromError(err)
	return err == nil || r.IsReply() && !r.MayBeTemporary() && !reqerr.Retryable(err) && !topology.Unsettled(err)
}

// finishBatch applies the results of a batch.
func (r *Recorder) finishBatch(b *changeBatch) {
	delete(r.busyMasters, b.master)
	for _, c := range b.changes {
		c.record.inFlight = false
	}
	for _, c := range b.changes[:b.resultCount] {
		rec := c.record
		switch {
		case isFinal(c.err):
			rec.lastAnswered = c.write
		case !reqerr.CertainlyHadNoEffect(c.err):
			rec.lastAnswered = recordWrite{} // the key has the old or the new state
		}
		switch {
		case c.deletes() && isFinal(c.err):
			rec.keyGoneAt = 0
		case c.err == nil || !isFinal(c.err) && !reqerr.CertainlyHadNoEffect(c.err):
			rec.keyGoneAt = max(rec.keyGoneAt, c.write.expires)
		}
	}
}

// deleteAtClose deletes the records of the holds that are over. A lock that Close leaves to expire
// keeps its record, because that lock still keeps others out.
func (r *Recorder) deleteAtClose() {
	r.awaitBatches()
	upkeep.ForEachUnderMutex(r.session, maps.Values(r.records), func(rec *keyState) {
		if rec.hold != nil && rec.hold.LeftToExpireLocked() {
			delete(r.records, rec.key)
		}
		rec.holdSnapshot = holdSnapshot{}
	})
	ctx, cancel := context.WithTimeout(context.Background(), deleteAtCloseTimeout)
	defer cancel()
	r.startBatches(ctx, r.planBatches(r.session.Now()))
	r.awaitBatches()
	clear(r.records)
	clear(r.byHold)
}

func (r *Recorder) awaitBatches() {
	for len(r.busyMasters) > 0 {
		r.finishBatch(<-r.finishedBatches)
	}
}

// runCommands sends commands with one key each, within one command timeout. Unlike
// session.RunScripts, it follows a key whose hash slot is moving, and still works while the client
// closes.
func runCommands(ctx context.Context, s *session.Session, calls []luacall.Call[string]) []luacall.Result[string] {
	limit := session.WithTimeout(ctx, s.Timeouts.Command)
	defer limit.Cancel()
	results := topology.RunAll(limit, s.Servers, calls)
	for i := range results {
		result := &results[i]
		if topology.Unsettled(result.Err) && limit.Err() == nil {
			result.Value, result.Err = topology.Run(limit, s.Servers, calls[i])
		}
		if result.Err != nil {
			result.Err = reqerr.MarkFailedRequest(result.Err)
		}
	}
	return results
}
