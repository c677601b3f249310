package session

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// Confirm waits until a lease counts that a master has just set on a key. The error wraps
// ErrNotReplicated.
func (s *Session) Confirm(ctx context.Context, by *topology.Node, key string, lease time.Duration) error {
	if !s.Servers.Replicates() {
		return nil
	}
	limit := WithTimeout(ctx, s.Timeouts.Grant)
	defer limit.End()
	return by.Writes.Confirm(limit, key, lease)
}

// Renewals sends the renewals of one lane, for locks or for permits. It works in rounds, each of
// which one WAIT for each master confirms. It is for one goroutine.
type Renewals struct {
	session *Session
	renewed map[*topology.Node]unconfirmed
	then    []func()
	broken  error // of the connection in this round; further scripts would fail too

	failed  int // locks or permits, in all rounds
	lastErr error
}

// unconfirmed are the renewals that one master has answered.
type unconfirmed struct {
	key     string // of one of them
	results []*lua.Result[[]bool]
}

// NewRenewals begins the first round.
func (s *Session) NewRenewals() *Renewals {
	return &Renewals{session: s, renewed: make(map[*topology.Node]unconfirmed)}
}

// Pipelines splits batches into parts whose sizes add up to atOnce at most. A larger batch is a
// part by itself.
func Pipelines[B any](batches []B, atOnce int, size func(B) int) iter.Seq[[]B] {
	return func(yield func([]B) bool) {
		for rest := batches; len(rest) > 0; {
			n, sum := 1, size(rest[0])
			for ; n < len(rest) && sum+size(rest[n]) <= atOnce; n++ {
				sum += size(rest[n])
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// Broken says whether a connection broke in this round. Then Send sends nothing any more.
func (r *Renewals) Broken() bool { return r.broken != nil }

// Send is All for renewals. The caller gives each result to Then. notes renew the notes of the
// holders, and have no results: what becomes of them says nothing about the holds, and the next
// renewal makes up for one that fails.
func (r *Renewals) Send(renewals, notes []lua.Call[[]bool]) []lua.Result[[]bool] {
	if r.Broken() {
		return slices.Repeat([]lua.Result[[]bool]{{Err: r.broken}}, len(renewals))
	}
	calls := slices.Concat(renewals, notes)
	ctx := WithTimeout(r.session.Life, r.session.renewalTimeout())
	defer ctx.End()
	results, by := topology.RunAllAndNodes(ctx, r.session.Servers, calls)
	for i, result := range results {
		if result.Err == nil && slices.Contains(result.Value, true) {
			r.renewed[by[i]] = unconfirmed{calls[i].Keys[0], append(r.renewed[by[i]].results, &results[i])}
		}
	}
	return failedAll(r.session, results[:len(renewals)])
}

// Then calls apply as soon as the result for so many locks or permits is final, which may be at
// once.
func (r *Renewals) Then(result *lua.Result[[]bool], size int, apply func()) {
	if err := result.Err; !Replied(err) && !reply.Of(err).Is() && !topology.Elsewhere(err) {
		r.broken = err
	}
	final := func() {
		if result.Err != nil {
			r.failed, r.lastErr = r.failed+size, result.Err
		}
		apply()
	}
	if r.session.Servers.Replicates() && result.Err == nil && slices.Contains(result.Value, true) {
		r.then = append(r.then, final)
	} else {
		final()
	}
}

// Answered says whether the master has run a renewal that ended with err.
func Replied(err error) bool { return err == nil || errors.Is(err, fault.ErrNotReplicated) }

// Confirm ends the round. It sets ErrNotReplicated in the results that do not count, which keep
// their values: the next master may end these locks earlier than this one.
func (r *Renewals) Confirm() {
	s := r.session
	var all sync.WaitGroup
	for by, u := range r.renewed {
		all.Go(func() {
			err := s.Failed(s.Confirm(s.Life, by, u.key, s.Config.LockWatchdogTimeout))
			for _, result := range u.results {
				result.Err = err
			}
		})
	}
	all.Wait()
	for _, apply := range r.then {
		apply()
	}
	clear(r.renewed)
	r.then, r.broken = nil, nil
}

// Report adds the failures of all rounds to the account of an outage. key is any of the lane, and
// what names the holds in the log.
func (r *Renewals) Report(key, what string) {
	r.session.Outages.Renewed(key, what, r.failed, r.lastErr)
}

// RenewOne sends and confirms one renewal, which is redirected.
func (s *Session) RenewOne(c lua.Call[[]bool]) ([]bool, error) {
	ctx := WithTimeout(s.Life, s.renewalTimeout())
	defer ctx.End()
	ctx.rank = conn.Urgent
	renewed, by, err := topology.Send(ctx, s.Servers, c, topology.Direct)
	if err == nil {
		err = s.Confirm(s.Life, by, c.Keys[0], s.Config.LockWatchdogTimeout)
	}
	return renewed, s.Failed(err)
}

// Renewed reads the answer about one hold of a renewal. That the master does not have the hold is
// true whatever its replicas say.
func Renewed(result lua.Result[[]bool], i int) (held bool, err error) {
	switch {
	case result.Err == nil:
		return result.Value[i], nil
	case errors.Is(result.Err, fault.ErrNotReplicated) && i < len(result.Value) && !result.Value[i]:
		return false, nil
	default:
		return false, result.Err
	}
}

// renewalTimeout is for the script of a renewal. With a short watchdog timeout it is shorter than
// a command's, so that there is time for another try.
func (s *Session) renewalTimeout() time.Duration {
	return min(s.Config.Timeout, s.Config.LockWatchdogTimeout/6)
}
