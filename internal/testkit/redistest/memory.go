package redistest

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch/internal/memredis"
)

// memoryProcess stands for a redis-server on the virtual clock.
type memoryProcess struct {
	addr string
	run  atomic.Pointer[memoryRun] // nil after Kill
}

// memoryProcesses has those that are not closed, by address, so that a replica finds its master.
var memoryProcesses sync.Map

func launchInMemory(ctx context.Context, o Options) (*memoryProcess, error) {
	if o.Password != "" || o.TLS || len(o.Users) > 0 {
		return nil, errors.New("redistest: a server on the virtual clock has neither users nor TLS")
	}
	addr, err := freeAddress()
	if err != nil {
		return nil, err
	}
	p := &memoryProcess{addr: addr}
	memoryProcesses.Store(addr, p)
	return p, p.Restart(ctx)
}

func (p *memoryProcess) Addr() string { return p.addr }
func (p *memoryProcess) Log() string  { return "(a server in memory has no log)" }

func (p *memoryProcess) PID() int {
	if p.run.Load() == nil {
		return 0
	}
	return os.Getpid()
}

func (p *memoryProcess) Stop() error { return p.freeze(true) }
func (p *memoryProcess) Cont() error { return p.freeze(false) }

func (p *memoryProcess) freeze(frozen bool) error {
	r := p.run.Load()
	if r == nil {
		return errors.New("it does not run")
	}
	r.change(func() {
		if !r.frozen {
			r.frozenAt = time.Now()
		}
		r.frozen = frozen
	})
	return nil
}

func (p *memoryProcess) Kill() error {
	r := p.run.Swap(nil)
	if r == nil {
		return nil
	}
	err := r.listener.Close()
	r.change(func() {
		r.killed = true
		for _, c := range r.clients {
			_ = c.conn.Close()
		}
	})
	r.serving.Wait()
	return err
}

func (p *memoryProcess) Restart(context.Context) error {
	return p.restartAs(memredis.New(memredis.System{}))
}

// restartAs replaces the process by one whose commands redis runs.
func (p *memoryProcess) restartAs(redis *memredis.Server) error {
	if err := p.Kill(); err != nil {
		return err
	}
	l, err := listen(p.addr)
	if err != nil {
		return err
	}
	r := &memoryRun{
		redis: redis, listener: l,
		clients: make(map[int]*memoryClient), calls: make(map[string]int64),
	}
	r.changed.L = &r.mu
	r.redis.SetStarted(time.Now())
	r.redis.Intercept(r.see)
	r.serving.Go(r.accept)
	p.run.Store(r)
	return nil
}

func (p *memoryProcess) Close() error {
	memoryProcesses.Delete(p.addr)
	return p.Kill()
}

// memoryRun is a memoryProcess from a start to its end.
type memoryRun struct {
	redis    *memredis.Server
	listener net.Listener
	serving  sync.WaitGroup
	ackDelay atomic.Int64
	changed  sync.Cond // of mu
	// cluster answers CLUSTER and MIGRATE; nil: the server is no node of one.
	cluster func(name string, cmd []string) any

	// mu guards the rest. The server calls see and a replica's send while it is locked, so nobody
	// calls the server with mu held.
	mu             sync.Mutex
	frozen, killed bool
	frozenAt       time.Time
	clients        map[int]*memoryClient // by their ids
	calls          map[string]int64      // by the command
	master         *masterLink           // nil: it is no replica
}

func (r *memoryRun) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	r.changed.Broadcast()
}

// await waits until the server runs and ready, which is called with mu held, says so. It is false
// when the server is killed.
func (r *memoryRun) await(ready func() bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for !r.killed && (r.frozen || !ready()) {
		r.changed.Wait()
	}
	return !r.killed
}

func always() bool { return true }

func (r *memoryRun) accept() {
	for id := 1; ; id++ {
		conn, err := r.listener.Accept()
		if err != nil {
			return
		}
		c := &memoryClient{id: id, conn: conn, channels: make(map[string]bool)}
		r.change(func() {
			r.clients[id] = c
			if r.killed {
				_ = conn.Close()
			}
		})
		r.serving.Go(func() { r.serve(c) })
	}
}

// serve runs what a client has sent, also after a freeze during which the client has gone.
func (r *memoryRun) serve(c *memoryClient) {
	defer c.conn.Close()
	defer r.change(func() { delete(r.clients, c.id) })
	session := r.redis.Accept(func(b []byte) { _, _ = c.conn.Write(b) })
	defer session.Close()
	in := bufio.NewReader(c.conn)
	for {
		cmd, raw, err := readCommand(in)
		if !r.await(always) || err != nil {
			return
		}
		if len(cmd) > 0 && !r.answer(c, cmd) && session.Feed(raw) != nil {
			return
		}
	}
}

// masterLink is the connection of a replica to its master. It does not outlast a restart of either.
type masterLink struct {
	changes []memredis.Change // that are on their way
}

// follow makes the server a replica of the one at an address, or with "" a master.
func (r *memoryRun) follow(addr string) error {
	if addr == "" {
		r.change(func() { r.master = nil })
		r.redis.Promote()
		return nil
	}
	found, ok := memoryProcesses.Load(addr)
	if !ok {
		return errors.New("ERR there is no such server in memory")
	}
	master := found.(*memoryProcess).run.Load()
	if master == nil {
		return errors.New("ERR the master does not run")
	}
	link := &masterLink{}
	r.change(func() { r.master = link })
	r.redis.Follow(addr, func() bool { return found.(*memoryProcess).run.Load() == master })
	replica := master.redis.Attach(memredis.Link{
		Address: r.listener.Addr().String(), Silence: r.frozenFor,
		Send: func(c memredis.Change) { r.change(func() { link.changes = append(link.changes, c) }) },
	})
	r.serving.Go(func() {
		defer replica.Detach()
		r.copyFrom(link, replica)
	})
	return nil
}

func (r *memoryRun) frozenFor() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.frozen {
		return 0
	}
	return time.Since(r.frozenAt)
}

// copyFrom applies and acknowledges the master's changes until the link ends.
func (r *memoryRun) copyFrom(link *masterLink, replica *memredis.Replica) {
	for r.await(func() bool { return r.master != link || len(link.changes) > 0 }) {
		var changes []memredis.Change
		r.change(func() {
			if r.master == link {
				changes, link.changes = link.changes, nil
			}
		})
		if len(changes) == 0 {
			return
		}
		for _, c := range changes {
			r.redis.Apply(c)
		}
		time.Sleep(2 * hop)
		acknowledge := func() { replica.Acknowledge(changes[len(changes)-1].Offset) }
		if d := time.Duration(r.ackDelay.Load()); d > 0 {
			time.AfterFunc(d, acknowledge)
		} else {
			acknowledge()
		}
	}
}

// InMemory is what runs the commands of a server on the virtual clock. Calls of it take no time.
func (s *Server) InMemory() *memredis.Server { return s.process.(*memoryProcess).run.Load().redis }

// RestartAsMaster restarts a server on the virtual clock with all its data, and without a master.
func (s *Server) RestartAsMaster(t testing.TB) {
	t.Helper()
	if err := s.process.(*memoryProcess).restartAs(s.InMemory().Reloaded(false)); err != nil {
		t.Fatalf("redistest: restart the server: %v", err)
	}
}

// DelayAcks puts a replica on the virtual clock at a distance from its master.
func (s *Server) DelayAcks(d time.Duration) {
	s.process.(*memoryProcess).run.Load().ackDelay.Store(int64(d))
}
