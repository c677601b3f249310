package redistest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// launchTimeout bounds one Start or Restart, with the download of a server where the machine has
// none.
const launchTimeout = 5 * time.Minute

// process is a redis-server, or what stands for it on the virtual clock.
type process interface {
	Addr() string
	Log() string
	PID() int
	Stop() error
	Cont() error
	Kill() error
	Restart(ctx context.Context) error
	Close() error
}

// Server is a running Redis. It is safe for concurrent use.
type Server struct {
	Endpoint
	process process
	stopped atomic.Bool // by Stop

	statsMu sync.Mutex
	looks   map[string]int64 // guarded by statsMu: calls in INFO commandstats that CommandStats itself has caused
}

// Start runs a server for the length of the test. The test fails, with the reason and what to
// install, when there is no server to be had; its output is shown when the test has failed.
func Start(t testing.TB, opts ...Option) *Server {
	t.Helper()
	var o Options
	for _, opt := range opts {
		opt(&o)
	}
	if o.Dir == "" && !OnVirtualClock() {
		o.Dir = t.TempDir()
	}
	s := start(t, "a Redis", func(ctx context.Context) (*Server, error) { return Launch(ctx, o) })
	s.endWith(t)
	return s
}

// start launches servers for a test, which fails where that does.
func start[T any](t testing.TB, what string, launch func(ctx context.Context) (T, error)) T {
	t.Helper()
	if !OnVirtualClock() {
		size.NotShort(t)
	}
	ctx, cancel := context.WithTimeout(context.Background(), launchTimeout)
	defer cancel()
	servers, err := launch(ctx)
	if err != nil {
		t.Fatalf("redistest: start %s for the test: %v", what, err)
	}
	return servers
}

// endWith closes the server with the test, and shows its output when the test has failed.
func (s *Server) endWith(t testing.TB) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("output of the Redis at %s:\n%s", s.Addr(), s.Log())
		}
		if err := s.Close(); err != nil {
			t.Errorf("redistest: end the Redis at %s: %v", s.Addr(), err)
		}
	})
}

// Launch runs a server without a test. ctx bounds the start, not the server's life, which ends with
// Close. On failure nothing is left behind.
func Launch(ctx context.Context, o Options) (*Server, error) {
	running, clients, err := o.launch(ctx)
	if err != nil {
		return nil, err
	}
	return &Server{
		Endpoint: Endpoint{addr: running.Addr(), password: o.Password, tls: clients},
		process:  running,
		looks:    make(map[string]int64),
	}, nil
}

// Close ends the server and waits for its end. It is idempotent.
func (s *Server) Close() error { return s.process.Close() }

// Log is the end of what the server wrote.
func (s *Server) Log() string { return s.process.Log() }

// PID is the server's process id; 0 when it does not run or runs in a container.
func (s *Server) PID() int { return s.process.PID() }

// Stop stops the process with SIGSTOP: connections stay open, the kernel accepts new ones, nothing
// is answered. When it returns the process has really stopped. It fails the test where there is no
// process to stop.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	if err := s.process.Stop(); err != nil {
		t.Fatalf("redistest: stop the server: %v", err)
	}
	s.stopped.Store(true)
}

// Cont lets a stopped process go on.
func (s *Server) Cont(t testing.TB) {
	t.Helper()
	if err := s.process.Cont(); err != nil {
		t.Fatalf("redistest: continue the server: %v", err)
	}
	s.stopped.Store(false)
}

// Kill ends the process with SIGKILL, as a crash would, and returns when it is gone. Its address
// refuses connections until Restart.
func (s *Server) Kill(t testing.TB) {
	t.Helper()
	if err := s.process.Kill(); err != nil {
		t.Fatalf("redistest: kill the server: %v", err)
	}
	s.stopped.Store(false)
}

// Restart kills the server if it runs and starts it again at the same address; it has then
// forgotten everything that it had not written to disk. It returns when the server answers.
func (s *Server) Restart(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), launchTimeout)
	defer cancel()
	if err := s.process.Restart(ctx); err != nil {
		t.Fatalf("redistest: restart the server: %v", err)
	}
	s.stopped.Store(false)
}

// StallSyncs writes a key over which each full sync, and each atomic move of that key's slot, takes
// minutes. resume deletes all keys, which breaks off such a sync, so that the replica begins again.
func (s *Server) StallSyncs(t testing.TB, key string) (resume func()) {
	t.Helper()
	s.Do(t, "SET", key, "slow")
	s.Do(t, "CONFIG", "SET", "rdb-key-save-delay", strconv.FormatInt((5*time.Minute).Microseconds(), 10))
	resume = func() {
		s.Do(t, "CONFIG", "SET", "rdb-key-save-delay", "0")
		s.Do(t, "FLUSHALL")
	}
	t.Cleanup(resume) // the server's child process would outlive the server
	return resume
}

// FailToSave makes the server unable to save, as with a full disk: there is a folder where it wants
// to put its dump. When it returns, the server refuses writes and PING with MISCONF, until mend.
func (s *Server) FailToSave(t testing.TB) (mend func()) {
	t.Helper()
	dump := filepath.Join(s.Do(t, "CONFIG", "GET", "dir").Map()["dir"], "dump.rdb")
	_ = os.Remove(dump) // there may be none
	if err := os.MkdirAll(filepath.Join(dump, "not empty"), 0o700); err != nil {
		t.Fatalf("redistest: put a folder in the place of the dump: %v", err)
	}
	s.Do(t, "CONFIG", "SET", "save", "3600 1000000")
	s.Do(t, "BGSAVE", "SCHEDULE") // it may be busy with its log of writes
	settle(t, "the server to fail to save", func() error {
		if _, err := s.TryDo("PING"); err == nil {
			return errors.New("it answers")
		}
		return nil
	})
	return func() {
		t.Helper()
		s.Do(t, "CONFIG", "SET", "save", "")
		if err := os.RemoveAll(dump); err != nil {
			t.Errorf("redistest: remove the folder: %v", err)
		}
	}
}
