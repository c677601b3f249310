package session

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
)

// Failures counts the failed requests of one call in a row.
type Failures struct {
	session  *Session
	count    int
	began    time.Time       // when the first one was over
	rerouted <-chan struct{} // from before the request; closed when some locks get another master
}

// NewFailures is for the requests of a new call.
func (s *Session) NewFailures() Failures { return Failures{session: s, rerouted: s.LayoutChanged()} }

// replicasPause is the pause after a write that has not counted. The server is well, and the try
// itself has waited for the replicas.
const replicasPause = 100 * time.Millisecond

// delay says whether a failed request is made again, and after which pause.
func (f *Failures) delay(ctx context.Context, err error) (d time.Duration, again bool) {
	switch young := conn.Young(err); {
	case young != nil:
		return time.Until(young.Until), true
	case replication.AwaitsReplicas(err):
		return min(replicasPause, f.session.Config.RetryDelay.Max), f.worthAwaitingReplicas(ctx, err)
	case f.count == 0 && fault.ConnectionBroke(err):
		return 0, true // it says nothing about the server
	case !f.worthRetrying(err):
		return 0, false
	default:
		return f.session.Config.RetryDelay.Next(f.count), true
	}
}

// worthRetrying says whether another try can help, and RetryAttempts are not used up. Where masters
// can change, a failover causes many quick failures. There a call goes on for as long as
// RetryAttempts slow failures would take, so that it survives the failover. The same is true when a
// server refuses to write, because its host name may soon lead to the new master.
func (f *Failures) worthRetrying(err error) bool {
	s := f.session
	if !fault.Retryable(err) && !errors.Is(err, fault.ErrLate) {
		return false
	}
	if f.count < s.Config.Retries() {
		return true
	}
	changes := s.Servers.MayFailOver() || reply.Of(err).Kind == reply.ReadOnly
	return changes && fault.RanNothing(err) && f.patient()
}

// worthAwaitingReplicas says whether to try again after a write that has not counted. Where
// replicas are silent, a try that ctx would cut short could only hide the reason.
func (f *Failures) worthAwaitingReplicas(ctx context.Context, err error) bool {
	end, limited := ctx.Deadline()
	cutShort := limited && time.Until(end) < 2*replicasPause+f.session.Config.SlavesSyncTimeout
	return f.patient() && (!cutShort || replication.FailingOver(err))
}

// patient says whether less time has passed than RetryAttempts slow failures would take.
func (f *Failures) patient() bool {
	cfg := &f.session.Config
	return time.Since(f.began) < time.Duration(cfg.Retries())*(cfg.Timeout+cfg.RetryDelay.Max)
}

// Pause waits before a failed request is made again, at most until some locks have got another
// master, or awake fires. It is false if the request must not be made again, and when ctx has ended
// or shut is closed.
func (f *Failures) Backoff(ctx context.Context, err error, awake, shut <-chan struct{}) bool {
	if f.began.IsZero() {
		f.began = time.Now()
	}
	d, again := f.delay(ctx, err)
	if !again || ctx.Err() != nil {
		return false
	}
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-f.rerouted:
		case <-awake:
		case <-ctx.Done():
			return false
		case <-shut:
			return false
		}
		f.rerouted = f.session.LayoutChanged()
	}
	switch {
	case conn.Young(err) != nil: // the server has answered, which ends the row of failures
		f.count, f.began = 0, time.Time{}
	case !replication.AwaitsReplicas(err): // these are bounded by time alone
		f.count++
	}
	return true
}

// PollDelay is the fallback poll, a fifth more or less, or the lock's TTL if that is shorter.
func (s *Session) PollDelay(ttl time.Duration) time.Duration {
	poll := s.Config.FallbackPoll
	delay := poll - poll/5 + rand.N(2*poll/5+1)
	if ttl != -time.Millisecond { // it has a TTL
		delay = min(delay, max(ttl, 0)+time.Millisecond) // Redis expires a key at the end of its last millisecond
	}
	return delay
}

// Retry runs a whole call that is neither an acquisition nor Unlock. It repeats try until that
// succeeds, its error is not repeatable, or another try can't help. try gets a context that ends a
// moment after ctx. If ctx has already ended, there is one try. RestartDelay is not waited for.
func (s *Session) Retry(ctx context.Context, repeatable func(error) bool, try func(context.Context) error) error {
	err := s.Admit()
	if err != nil {
		return err
	}
	defer s.Finish()
	limit := s.NewCallContext(ctx)
	defer limit.End()
	failed := s.NewFailures()
	for err = try(&limit); err != nil && repeatable(err) && conn.Young(err) == nil && failed.Backoff(ctx, err, nil, s.Life.Done()); {
		err = try(&limit)
	}
	if ctx.Err() != nil && fault.FromServer(err) {
		err = fault.EndedBecauseOf(s.EndOf(ctx), err)
	}
	return fault.Describe(err)
}
