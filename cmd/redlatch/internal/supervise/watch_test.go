//go:build unix

package supervise

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const grace = 5 * time.Second

var errLost = errors.New("lost")

// fakeHold is a hold whose validity the test sets.
type fakeHold struct {
	mu    sync.Mutex
	until time.Time
	lost  chan struct{}
}

func holdFor(d time.Duration) *fakeHold {
	return &fakeHold{until: time.Now().Add(d), lost: make(chan struct{})}
}

func (h *fakeHold) ValidUntil() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.until
}

func (h *fakeHold) Lost() <-chan struct{} { return h.lost }

func (h *fakeHold) Err() error {
	if h.ValidUntil().IsZero() {
		return errLost
	}
	return nil
}

func (h *fakeHold) renew(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.until = time.Now().Add(d)
}

func (h *fakeHold) lose() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.until = time.Time{}
	close(h.lost)
}

// sent is a signal and when the command got it.
type sent struct {
	sig   os.Signal
	after time.Duration
}

// fakeProcess ends with SIGKILL, and if it obeys also with SIGTERM.
type fakeProcess struct {
	start  time.Time
	exited chan struct{}
	obeys  atomic.Bool
	end    sync.Once

	mu  sync.Mutex
	got []sent
}

func (p *fakeProcess) done() <-chan struct{} { return p.exited }
func (p *fakeProcess) signalled() bool       { return false }
func (p *fakeProcess) left() []string        { return nil }
func (p *fakeProcess) killRest() []string    { return nil }
func (p *fakeProcess) exit()                 { p.end.Do(func() { close(p.exited) }) }

func (p *fakeProcess) signal(sig os.Signal) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.got = append(p.got, sent{sig, time.Since(p.start)})
	if sig == syscall.SIGKILL || sig == syscall.SIGTERM && p.obeys.Load() {
		p.exit()
	}
	return nil
}

// fixture is a watch with its fakes.
type fixture struct {
	*watch
	hold    *fakeHold
	process *fakeProcess
	signals chan os.Signal
}

func TestACommandIsStoppedBeforeTheLockEnds(t *testing.T) {
	const end = 30 * time.Second
	for name, c := range map[string]struct {
		late  bool // the hold has ended before the watch begins
		limit time.Duration
		act   func(s fixture) // while the watch runs
		want  []sent
		why   error
	}{
		"without a renewal": {want: []sent{term(end - grace), kill(end - maxKillLead)}, why: ErrEnding},
		"after the last renewal": {act: func(s fixture) {
			for range 10 {
				time.Sleep(10 * time.Second)
				s.hold.renew(end)
			}
		}, want: []sent{term(125 * time.Second), kill(130*time.Second - maxKillLead)}, why: ErrEnding},
		"although a renewal comes after SIGTERM": {act: func(s fixture) {
			time.Sleep(26 * time.Second)
			s.hold.renew(end)
		}, want: []sent{term(end - grace), kill(end - maxKillLead)}, why: ErrEnding},
		"with SIGTERM only, if it obeys": {act: func(s fixture) { s.process.obeys.Store(true) }, want: []sent{term(end - grace)}, why: ErrEnding},
		"at once after a sudden loss": {act: func(s fixture) {
			time.Sleep(3 * time.Second)
			s.hold.lose()
		}, want: []sent{term(3 * time.Second), kill(3*time.Second + grace)}, why: errLost},
		"in time after a loss near the end": {act: func(s fixture) {
			time.Sleep(26 * time.Second)
			s.hold.lose()
		}, want: []sent{term(end - grace), kill(end - maxKillLead)}, why: ErrEnding},
		"at once if this program was stopped for too long": {late: true, want: []sent{term(0), kill(0)}, why: ErrEnding},
		"at its limit": {limit: 2 * time.Second, want: []sent{term(2 * time.Second), kill(2*time.Second + grace)}, why: errMaxHold},
		"at a limit after a renewal": {limit: 40 * time.Second, act: func(s fixture) {
			time.Sleep(20 * time.Second)
			s.hold.renew(end)
		}, want: []sent{term(40 * time.Second), kill(40*time.Second + grace)}, why: errMaxHold},
		"before a limit that the lease does not reach": {limit: end, want: []sent{term(end - grace), kill(end - maxKillLead)}, why: ErrEnding},
		"unless it ends before": {act: func(s fixture) {
			time.Sleep(time.Second)
			s.process.exit()
		}},
		"also while it gets other signals": {act: func(s fixture) {
			time.Sleep(time.Second)
			s.signals <- syscall.SIGUSR1
		}, want: []sent{{syscall.SIGUSR1, time.Second}, term(end - grace), kill(end - maxKillLead)}, why: ErrEnding},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := watched(end)
				s.MaxHold = c.limit
				if c.late {
					s.hold.renew(-time.Second)
				}
				if c.act != nil {
					go c.act(s)
				}
				s.run()
				require.Equal(t, c.want, s.process.got)
				require.Equal(t, c.why, s.stopReason)
			})
		})
	}
}

func term(after time.Duration) sent { return sent{syscall.SIGTERM, after} }
func kill(after time.Duration) sent { return sent{syscall.SIGKILL, after} }

func watched(valid time.Duration) fixture {
	s := fixture{hold: holdFor(valid), process: &fakeProcess{start: time.Now(), exited: make(chan struct{})}, signals: make(chan os.Signal)}
	s.watch = &watch{
		hold: s.hold, process: s.process,
		Options: Options{Grace: grace, Signals: s.signals, Report: func(string) {}},
	}
	return s
}

func TestNothingIsStartedUnderALostHold(t *testing.T) {
	hold := holdFor(time.Hour)
	hold.lose()
	_, err := Run(hold, Command{Path: "/bin/true"}, Options{Grace: grace})
	require.ErrorIs(t, err, errLost)
}

// foreignProcess belongs to another user, so it gets no signals.
type foreignProcess struct{ *fakeProcess }

func (foreignProcess) signal(os.Signal) error { return syscall.EPERM }
func (foreignProcess) left() []string         { return []string{"sudo (7)"} }
func (p foreignProcess) killRest() []string   { return p.left() }

func TestCommandThatCannotBeKilledIsAwaitedUntilTheLockIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := watched(2 * grace)
		s.watch.process = foreignProcess{s.process}
		time.AfterFunc(grace+time.Second, func() { s.hold.renew(time.Hour) })
		time.AfterFunc(time.Minute, s.hold.lose)
		s.run()
		require.Equal(t, []string{"sudo (7)"}, s.survivors)
		require.WithinDuration(t, s.process.start.Add(time.Minute), time.Now(), longestPause)
	})
}
