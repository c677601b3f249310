package replication

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

// maxBatch bounds the requests in one pipeline, so that each can be answered within its timeout.
const maxBatch = 10_000

// commit is one request in the queue: a call, or a dummy write.
type commit struct {
	key       string // of a lock
	call      lua.Call[lua.Grant]
	named     *Master // the master of the call's key when it was queued
	asking    bool
	dummy     string // a key to write that nobody needs: WAIT looks back to the last write of its own connection
	unawaited bool   // nobody waits for this dummy write
	waited    bool   // the tracker knows the answer to its WAIT; guarded by Master.mu

	done  chan struct{} // closed when the rest is there
	grant lua.Grant
	err   error
}

// do queues a request and waits for its outcome. When ctx ends before, the request may still take
// effect, unless the error is [NotSentError].
func (m *Master) do(ctx context.Context, job *commit) error {
	if !m.enqueue(job) {
		return m.server.NotSent(conn.ErrRetired)
	}
	watch := m.waiting.Begin(ctx)
	defer watch.End()
	select {
	case <-job.done:
		if errors.Is(job.err, errUnbacked) || errors.Is(job.err, errSilent) {
			return m.await(ctx, write{}, nil)
		}
		return job.err
	case <-watch.Done():
		if m.withdraw(job) {
			return m.server.NotSent(conn.EndOf(ctx))
		}
		return conn.Unanswered(conn.EndOf(ctx), job.done, func() bool {
			return job.err == nil || errors.Is(job.err, ErrNotReplicated) || reply.Of(job.err).Is()
		})
	}
}

// enqueue is false when the node was given up.
func (m *Master) enqueue(job *commit) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	job.done, m.inquiry.key = make(chan struct{}), job.key
	m.queue = append(m.queue, job)
	if !m.working {
		m.working = true
		m.work.Go(m.drain)
	}
	return true
}

// withdraw takes a request back that was not sent yet.
func (m *Master) withdraw(job *commit) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.Index(m.queue, job)
	if i < 0 {
		return false
	}
	m.queue = slices.Delete(m.queue, i, i+1)
	return true
}

// drain empties the queue.
func (m *Master) drain() {
	for m.more() {
		err := m.prepare() // before anything leaves the queue: a caller that leaves meanwhile knows that nothing was sent
		batch, answered := m.take()
		batch = slices.DeleteFunc(batch, m.rerouted)
		state := ackUnknown
		if err == nil && len(batch) > 0 {
			state = m.send(batch)
		}
		m.learn(batch, answered, state)
		for _, job := range batch {
			if err != nil {
				job.err = err
			}
			close(job.done)
		}
	}
}

// Reroute is for a new layout. Queued calls do not wait for a batch on a master that hangs.
func (m *Master) Reroute() {
	defer m.loseWhere(func(w unackedWrite) bool { return m.deployment.MasterOf(w.key) != m })
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue = slices.DeleteFunc(m.queue, m.rerouted)
}

// rerouted ends a call unsent if its key has got another master since it was queued, so that it
// goes there.
func (m *Master) rerouted(job *commit) bool {
	if job.dummy != "" {
		return false
	}
	if now := m.deployment.MasterOf(job.key); now == job.named || now == m {
		return false
	}
	job.err = m.server.NotSent(ErrRerouted)
	close(job.done)
	return true
}

// more says whether there is anything to do. If not, the work is over.
func (m *Master) more() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.working = len(m.queue) > 0
	m.planLocked()
	return m.working
}

// take takes a batch out of the queue. answered is the number of the last guarded write: the server
// has answered it before it gets the batch, whose WAIT covers it.
func (m *Master) take() (batch []*commit, answered int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	size := min(len(m.queue), maxBatch)
	batch = slices.Clone(m.queue[:size])
	m.queue = slices.Delete(m.queue, 0, size)
	return batch, m.unacked.last
}

// prepare makes sure of the connection and of the number of replicas. Connecting has
// ConnectTimeout, and not the time of those who wait: otherwise a server that is slow to reach
// would never be reached.
func (m *Master) prepare() error {
	if m.sender.conn != nil && m.sender.conn.Ended() {
		m.sender.conn = nil
		m.loseAll()
	}
	ctx, cancel := context.WithTimeout(m.server.Life(), m.cfg.ConnectTimeout)
	defer cancel()
	link, err := m.server.Exclusive(ctx)
	if err != nil {
		return err
	}
	if link != m.sender.conn { // it may lead to another server, or to the same after a restart
		m.sender.conn, m.sender.listUntil = link, time.Time{}
		m.loseAll()
	}
	return m.listReplicas()
}

// send sends a batch, and once more what the server did not know or had no slot for. It returns
// what that has shown about the guarded writes before the batch.
func (m *Master) send(batch []*commit) (state ackState) {
	for _, command := range []scriptCommand{lua.Call[lua.Grant].BySHA1, lua.Call[lua.Grant].InFull} {
		state = max(state, m.pipeline(batch, command))
		if state == masterGone {
			for _, job := range batch {
				if lua.IsNoScript(job.err) { // no caller would try again after that
					job.err = m.server.NotSent(ErrRerouted)
				}
			}
			break
		}
		batch = slices.DeleteFunc(slices.Clone(batch), func(job *commit) bool { return !lua.IsNoScript(job.err) && !m.moveDummy(job) })
		if len(batch) == 0 {
			break
		}
	}
	return state
}

// scriptCommand is how a call is sent.
type scriptCommand = func(lua.Call[lua.Grant], rueidis.Builder) rueidis.Completed

// pipeline sends the batch with WAIT behind it, and reads the replies.
func (m *Master) pipeline(batch []*commit, command scriptCommand) (state ackState) {
	b := m.sender.conn.B()
	commands := make([]rueidis.Completed, 0, len(batch)+3) // up to two WAITs follow, and INFO
	at := make([]int, len(batch))
	for i, job := range batch {
		if job.asking {
			commands = append(commands, b.Asking().Build())
		}
		at[i] = len(commands)
		if job.dummy != "" {
			commands = append(commands, b.Set().Key(job.dummy).Value("").Px(time.Millisecond).Build())
		} else {
			commands = append(commands, command(job.call, b))
		}
	}
	first, p := len(commands), m.plan(slices.ContainsFunc(batch, func(job *commit) bool { return !job.unawaited }))
	m.sender.conn.StartStopwatch(first)
	replies := m.exchange(p.commands(b, commands))
	if p == (plan{}) { // without replicas, only the grants that meet a new count of them form a batch
		m.batchTrip.Store(0)
	} else {
		m.batchTrip.Store(int64(m.sender.conn.Stopwatch()))
	}
	written, gone := readBatch(batch, at, replies)
	if len(written) == 0 {
		state = m.readIdleWait(p, replies[first:])
	} else {
		var missing error
		state, missing = m.readAcks(p, replies[first:], written)
		for _, job := range written {
			job.err = missing
		}
	}
	if gone {
		return masterGone
	}
	return state
}

// readBatch gives each job its reply, which stands at an index. It returns those that have written
// something, and whether the server has died or is no master any more.
func readBatch(batch []*commit, at []int, replies []rueidis.RedisResult) (written []*commit, gone bool) {
	written, gone = make([]*commit, 0, len(batch)), replies[len(replies)-1].NonRedisError() != nil
	for i, job := range batch {
		if job.dummy != "" {
			job.err = replies[at[i]].Error()
		} else {
			job.grant, job.err = job.call.Read(replies[at[i]])
		}
		if job.err == nil && (job.dummy != "" || job.grant.Acquired) {
			written = append(written, job)
		}
		gone = gone || reply.Of(job.err).Kind == reply.ReadOnly
	}
	return written, gone
}

func (m *Master) exchange(commands []rueidis.Completed) []rueidis.RedisResult {
	ctx, cancel := context.WithTimeout(m.server.Life(), m.cfg.Timeout+m.cfg.SlavesSyncTimeout)
	defer cancel()
	return m.sender.conn.Exchange(ctx, commands)
}
