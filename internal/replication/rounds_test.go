package replication

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

// witness is a deployment whose only replica answers slowly.
type witness struct {
	Deployment
	membership Membership
	takes      atomic.Int64 // nanoseconds for each answer
	promoted   atomic.Bool
	votes      atomic.Int64
}

func (w *witness) Membership() *Membership { return &w.membership }

func (*witness) VoteIn(*Ballot) Vote { return Vote{} }

func (w *witness) askVoter(string) (Ballot, error) {
	w.votes.Add(1)
	return Ballot{}, nil
}

// AskReplica replies with the role that the replica had when the query began.
func (w *witness) AskReplica(ctx context.Context, _ string) (layout.Role, error) {
	role := layout.Role{History: "old"}
	if w.promoted.Load() {
		role = layout.Role{Master: true, History: "new", Continues: "old"}
	}
	conn.Sleep(ctx, time.Duration(w.takes.Load()))
	return role, ctx.Err()
}

// inquiring returns a master with the default settings, whose rounds the test runs.
func inquiring(t *testing.T, answerTakes time.Duration) (*Master, *witness) {
	t.Helper()
	cfg, err := config.Config{Servers: config.Single("redis://127.0.0.1:1")}.WithDefaults()
	require.NoError(t, err)
	w := &witness{membership: Membership{Peers: []layout.Peer{{Address: "replica", Announced: "replica"}}}}
	w.takes.Store(int64(answerTakes))
	server := conn.NewServer(cfg, conn.ServerOptions{})
	m := New(server, w, NewPoller(cfg, w.askVoter), cfg, slog.New(slog.DiscardHandler))
	m.draining = true // so that no round sends a dummy write
	m.tracker.noteMembership(&w.membership)
	m.tracker.noteInfo(layout.Replication{History: "old"}, 0)
	t.Cleanup(func() {
		server.Close()
		m.Close()
	})
	return m, w
}

// promote promotes the replica, which the master then misses.
func promote(m *Master, w *witness) {
	w.promoted.Store(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tracker.cutoff = evidenceCutoff{time.Now(), m.tracker.roundsBegun + 1}
}

// requireReplaced runs rounds as a grant does, until the master is no longer unbacked.
func requireReplaced(t *testing.T, m *Master) {
	t.Helper()
	verdict := unbacked
	for i := 0; i < 10 && verdict == unbacked; i++ {
		m.runRound()
		m.mu.Lock()
		verdict, _ = m.tracker.judge(time.Now(), write{})
		m.mu.Unlock()
	}
	require.Equal(t, replaced, verdict)
}

// The client gets too little processor time, so it wakes late, and reads the answer late.
func TestRoundDoesNotCountTheTimeInWhichTheClientStalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, w := inquiring(t, 900*time.Millisecond)
		m.rounds.replicas.after = func(d time.Duration) <-chan time.Time { return time.After(d + 100*time.Millisecond) }
		promote(m, w)
		requireReplaced(t, m)
	})
}

func TestRoundWaitsHalfASecondAtAClientThatRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, _ := inquiring(t, time.Hour)
		began := time.Now()
		m.runRound()
		require.Equal(t, 500*time.Millisecond, time.Since(began))
		m.runRound()
		require.Equal(t, 500*time.Millisecond, time.Since(began), "the open question has had its time")
	})
}

func TestAnswerFromBeforeADoubtDoesNotStandInForANewOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, w := inquiring(t, 600*time.Millisecond)
		m.runRound()
		time.Sleep(time.Second)
		w.takes.Store(int64(200 * time.Millisecond))
		m.runRound() // the replica was late, so its query outlasts this round
		promote(m, w)
		requireReplaced(t, m)
	})
}

func TestLateAnswerDoesNotShortenTheFirstRoundOfANewDoubt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, w := inquiring(t, 550*time.Millisecond)
		m.runRound()
		promote(m, w)
		time.Sleep(roundPause) // meanwhile the late answer arrives
		w.takes.Store(int64(200 * time.Millisecond))
		requireReplaced(t, m)
	})
}

// A sentinel is listed twice if both the configuration and the other sentinels name it.
func TestVoterThatIsListedTwiceIsAskedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, w := inquiring(t, 0)
		w.membership.Voters = []string{"sentinel", "sentinel"}
		m.runRound()
		require.EqualValues(t, 1, w.votes.Load())
	})
}
