package periodic_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

var seeds = flag.Uint64("seeds", size.Of(size.Sampled[uint64](16, 1), 200), "how many seeds the test of random trouble tries")

// A round is the time from one due time to the next. The times below count from its due time.
const (
	rounds      = 4
	roundLength = 2 * time.Minute
	troubleFrom = -3 * time.Second // faults begin between these two times
	troubleTo   = 25 * time.Second
	// When a round is calm, processes live, Redis answers, and the locks of the dead have expired.
	calm         = troubleTo + longestFault + stormLease
	longestFault = 15 * time.Second
	stormLease   = 12 * time.Second
	stormDelay   = 100 * time.Second
)

// Processes stop, crash and panic, Redis stalls, and requests and replies are lost. Redis keeps its
// data.
func TestJobKeepsItsPromisesInRandomTrouble(t *testing.T) {
	t.Parallel()
	for n := range *seeds {
		n += seed.Of(t)
		t.Run(fmt.Sprint("seed ", n), func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T) {
				at(troubleFrom)
				s := newStorm(t, n)
				for _, due := range s.dues[:rounds] {
					s.playRound(due)
					s.requireProgress(due)
				}
				s.requireNothingLeft()
				s.requireNoOverlap()
				for _, due := range s.dues[:rounds] {
					s.requireNoNeedlessRun(due)
				}
			})
		})
	}
}

// storm is a fleet in trouble.
type storm struct {
	*fleet
	server   *redistest.Server
	dues     times
	attempts int
	hosts    []*host
	troubled atomic.Bool
	faults   sync.WaitGroup
	noted    sync.Map // the keys for which a script has named the notes: a process has asked for that mark
	deleted  sync.Map // for each key that has had a DEL, the name of the latest write: DEL or SET

	dice   sync.Mutex // guards random
	random *rand.Rand
}

// host runs one process at a time, behind a relay of its own.
type host struct {
	relay *redistest.Relay
	pod   *pod
	hit   atomic.Bool // a fault is under way, and only its goroutine may change pod and crashed

	crashed []string // the ids of the clients that have crashed here
}

func (h *host) hasCrashedOwnerOf(record string) bool {
	return slices.ContainsFunc(h.crashed, func(id string) bool { return strings.Contains(record, id) })
}

func newStorm(t *testing.T, seed uint64) *storm {
	s := &storm{server: redistest.Start(t), random: rand.New(rand.NewPCG(seed, 1))}
	fixture.LoadScripts(t, &s.server.Endpoint)
	s.fleet = newFleet(t, config.Single(s.server.URL()))
	s.config.LazyOpen, s.config.LockWatchdogTimeout = true, stormLease
	s.attempts = 1 + s.draw(3)
	s.options = []periodic.Option{periodic.WithAttempts(s.attempts), periodic.WithMaxDelay(stormDelay)}
	for round := range rounds + 1 {
		s.dues = append(s.dues, firstDue.Add(time.Duration(round)*roundLength))
	}
	s.schedule, s.work = s.dues, s.randomWork
	for range 1 + s.draw(3) {
		h := &host{relay: redistest.NewRelay(t, s.server)}
		h.relay.RoundTrip(ms + s.drawTime(20*ms))
		s.boot(h)
		h.relay.OnRequest(func(cmd []string) redistest.Action { return s.onRequest(h, cmd) })
		s.hosts = append(s.hosts, h)
	}
	return s
}

func (s *storm) draw(n int) int {
	s.dice.Lock()
	defer s.dice.Unlock()
	return s.random.IntN(n)
}

func (s *storm) drawTime(limit time.Duration) time.Duration {
	return time.Duration(s.draw(int(limit/ms))) * ms
}

func (s *storm) randomWork(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.troubled.Load() && s.draw(6) == 0 {
		panic(errBug)
	}
	seconds := []int{0, 0, 1, 5, 20, 20, 55, 130} // the last outlasts a round
	if err := takes(time.Duration(seconds[s.draw(len(seconds))]) * time.Second)(ctx); err != nil || s.draw(5) > 0 {
		return err
	}
	return errWork
}

func (s *storm) boot(h *host) {
	cfg := s.config
	cfg.Servers = config.Single(h.relay.URL())
	h.pod = s.startOn(s.open(cfg))
}

// playRound returns just before the trouble of the next round.
func (s *storm) playRound(due time.Time) {
	s.troubled.Store(true)
	for range s.draw(4) {
		h, begins := s.hosts[s.draw(len(s.hosts))], s.drawTime(troubleTo-troubleFrom)
		s.faults.Go(func() { time.Sleep(begins); s.hit(h) })
	}
	if s.draw(3) == 0 {
		s.faults.Go(func() { time.Sleep(s.drawTime(troubleTo - troubleFrom)); s.stall() })
	}
	time.Sleep(time.Until(due.Add(troubleTo)))
	s.troubled.Store(false)
	time.Sleep(time.Until(due.Add(roundLength + troubleFrom)))
	s.faults.Wait()
}

func (s *storm) stall() {
	s.server.Stop(s.t)
	time.Sleep(s.drawTime(longestFault))
	s.server.Cont(s.t)
}

// hit stops or crashes the host's process and starts another, or takes the host off the network.
func (s *storm) hit(h *host) {
	if h.hit.Swap(true) {
		return
	}
	defer h.hit.Store(false)
	over := time.After(s.drawTime(longestFault))
	switch s.draw(3) {
	case 0:
		h.pod.stop()
		<-over
		s.boot(h)
	case 1:
		h.relay.Down()
		h.crashed = append(h.crashed, h.pod.client.ID())
		_ = h.pod.client.Close()
		h.pod.stop()
		<-over
		h.relay.Up(s.t)
		s.boot(h)
	default:
		h.relay.Down()
		<-over
		h.relay.Up(s.t)
	}
}

// onRequest aims faults at scripts, because a random time would rarely fall between two of them.
func (s *storm) onRequest(h *host, cmd []string) redistest.Action {
	if redistest.SendsScript(":notes")(cmd) {
		s.noted.Store(cmd[3], true)
	}
	s.noteLateWrite(cmd)
	if !s.troubled.Load() || !redistest.SendsScript()(cmd) {
		return redistest.Pass()
	}
	switch s.draw(24) {
	case 0:
		s.faults.Go(func() { time.Sleep(s.drawTime(20 * ms)); s.hit(h) })
	case 1, 2, 3:
		late := make(chan struct{})
		s.faults.Go(func() { time.Sleep(s.drawTime(longestFault)); close(late) })
		return fixture.Faults[s.draw(len(fixture.Faults))].Action(late)
	}
	return redistest.Pass()
}

// noteLateWrite notes each SET that arrives after a DEL of its key. That happens if the SET is
// stuck behind a late request, and the DEL uses a new connection. The record stays until it
// expires.
func (s *storm) noteLateWrite(cmd []string) {
	switch cmd[0] {
	case "DEL":
		s.deleted.Store(cmd[1], "DEL")
	case "SET":
		s.deleted.CompareAndSwap(cmd[1], "DEL", "SET")
	}
}

func (s *storm) runsOf(due time.Time) []entry {
	return slices.DeleteFunc(s.runs(), func(e entry) bool { return !e.due.Equal(due) })
}

// requireProgress checks at the end of a round that a run was not interrupted, or that no attempt
// is left.
func (s *storm) requireProgress(due time.Time) {
	runs := s.runsOf(due)
	if slices.ContainsFunc(runs, func(e entry) bool { return e.outcome != "interrupted" }) {
		return
	}
	keptOut := slices.ContainsFunc(s.runs(), func(e entry) bool { // by a slow run, until the last look or so
		return e.due.Before(due) && (e.outcome == "running" || e.ended.After(due.Add(stormDelay-6*time.Second)))
	})
	if len(runs) > 0 || !keptOut {
		require.Equal(s.t, s.attempts, len(runs)+s.forfeited(due), "attempts were left at %v: %v", due, s.outcomes())
	}
}

// forfeited counts the attempts that are used up without a call of the work. That is only allowed
// after a mark has got no reply, in two ways:
//
//   - The process has ended before it could take the mark back. The mark then still has its note.
//   - The mark was taken back, but a later attempt had counted it, and has set the final mark.
//
// A crashed process that had the reply still calls the work here, with a cancelled context. That
// call stands for the attempt which a real crash would have used up.
func (s *storm) forfeited(due time.Time) (n int) {
	client := s.open(s.config)
	defer client.Close()
	unused, unsettled := map[string]int{}, map[string]bool{} // marks, by the client's id
	final, finalIsSet := name+":"+due.Format(time.RFC3339), false
	for attempt := range s.attempts {
		key := strings.TrimSuffix(fmt.Sprint(final, ":", attempt), ":0")
		mark, err := rlock.New(client, key).Inspect(s.t.Context())
		require.NoError(s.t, err)
		_, asked := s.noted.Load(key)
		if len(mark.Holders) > 0 {
			id := mark.Holders[0].Owner.ClientID()
			unused[id]++
			unsettled[id] = unsettled[id] || mark.Holders[0].Note != ""
			finalIsSet = finalIsSet || key == final
		} else if asked && finalIsSet {
			n++
		}
	}
	for _, run := range s.runsOf(due) {
		unused[run.pod.client.ID()]--
	}
	for id, marks := range unused {
		lives := slices.ContainsFunc(s.hosts, func(h *host) bool { return h.pod.client.ID() == id })
		if marks == 1 && unsettled[id] && !lives {
			n++
		}
	}
	return n
}

// requireNoNeedlessRun checks the limit of attempts. A run that was not interrupted may only be
// repeated if trouble can have kept its end from being recorded.
func (s *storm) requireNoNeedlessRun(due time.Time) {
	runs := s.runsOf(due)
	require.LessOrEqual(s.t, len(runs), s.attempts, "runs at %v: %v", due, s.outcomes())
	for i, run := range runs {
		require.WithinRange(s.t, run.began, due, due.Add(roundLength+longestFault))
		endedInCalm := run.ended.After(due.Add(calm)) && run.ended.Before(due.Add(roundLength+troubleFrom-time.Second))
		if run.outcome != "interrupted" && endedInCalm {
			require.Len(s.t, runs, i+1, "a run at %v was repeated without a reason: %v", due, s.outcomes())
		}
	}
}

// requireNothingLeft ends the processes. Each run without a panic must have been reported, and each
// key must expire.
func (s *storm) requireNothingLeft() {
	for _, h := range s.hosts {
		h.pod.run.Waits()
		h.pod.cancel()
		require.ErrorIs(s.t, h.pod.run.Ends(), context.Canceled)
		require.Empty(s.t, h.pod.client.Holds())
		h.pod.stop()
	}
	require.Len(s.t, slices.DeleteFunc(s.reports(), func(r periodic.Result) bool { return !r.Ran }), len(s.runs())-int(s.panics.Load()))
	time.Sleep(11 * time.Minute)
	for _, e := range s.server.Snapshot(s.t).Entries {
		crashed := slices.ContainsFunc(s.hosts, func(h *host) bool { return h.hasCrashedOwnerOf(e.Key) })
		lastWrite, _ := s.deleted.Load(e.Key)
		require.True(s.t, e.IsRecord() && (crashed || lastWrite == "SET"), "%s stays behind", e.Key)
	}
	time.Sleep(10 * time.Minute) // after a crash, the record of a holder outlasts its lock
	require.Empty(s.t, s.server.InMemory().Keys())
}
