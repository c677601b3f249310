package session

import (
	"context"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// connect finds the servers, and checks that locks can work there, before anybody relies on it.
func (s *Session) connect(ctx context.Context, o topology.Options) (*topology.Topology, error) {
	servers, err := topology.Open(ctx, s.Config, o)
	if err != nil {
		return nil, topology.Explain(err)
	}
	masters := servers.Masters()
	err = s.check(ctx, servers)
	if err != nil && servers.AwaitOtherMasters(ctx, masters) { // a failover has come between
		err = s.check(ctx, servers)
	}
	if err != nil {
		servers.Close()
		return nil, err
	}
	return servers, nil
}

// check tries on every master what locks need. One answer is enough: others may be unreachable now.
func (s *Session) check(ctx context.Context, servers *topology.Topology) error {
	ctx, cancel := context.WithTimeout(ctx, s.Config.Timeout)
	defer cancel()
	answered, unreachable := false, error(nil)
	for _, err := range topology.Probe(ctx, servers) {
		switch r := reply.Of(err); {
		case err == nil:
			answered = true
		case r.Is() && !r.Retryable():
			return topology.Explain(err)
		default:
			unreachable = err
		}
	}
	if !answered {
		return topology.Explain(unreachable)
	}
	return nil
}

// connectLate repeats connect until it succeeds. It returns nil when the client was closed before.
func (s *Session) connectLate(o topology.Options) *topology.Topology {
	for try := 0; ; try++ {
		servers, err := s.connect(s.Life, o)
		if err == nil && try > 0 {
			o.Log.Info("connected", "attempts", try+1)
		}
		if err == nil || s.Life.Err() != nil {
			return servers
		}
		if s.failure.Swap(&err) == nil {
			o.Log.Warn("can't connect yet; tried again and again", "servers", s.Config.Servers.String(), "error", err)
		}
		if r := reply.Of(err); r.Is() && !r.Retryable() && !topology.LoginMayChange(err) {
			s.refuse()
		}
		select {
		case <-time.After(s.Config.RetryDelay.Next(try)):
		case <-s.Life.Done():
			return nil
		}
	}
}

// AttemptWait is a wait for AwaitServers that costs what a request to the same server would: no
// time if connecting has failed, and else a command timeout.
func (s *Session) AttemptWait() time.Duration {
	if s.failure.Load() != nil {
		return time.Nanosecond
	}
	return s.Config.Timeout
}

// AwaitServers waits until there are servers, for wait or else for ConnectTimeout. It ends
// sooner with ctx, when a server has refused the client, and when the session drains: with
// ErrClosed.
func (s *Session) AwaitServers(ctx context.Context, wait time.Duration) error {
	select {
	case <-s.connected:
		return nil
	default:
	}
	if wait <= 0 {
		wait = s.Config.ConnectTimeout
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var end error // of ctx
	select {
	case <-s.connected:
		return nil
	case <-s.Shut(NewCall):
		return fault.ErrClosed
	case <-ctx.Done():
		end = fault.EndOf(ctx)
	case <-s.refused:
	case <-timer.C:
	}
	outage := fault.ErrNoAnswer
	if failure := s.failure.Load(); failure != nil && !fault.IsEndOfContext(*failure) {
		outage = *failure
	}
	outage = fault.Describe(fault.OfRequest(fmt.Errorf("not connected yet: %w", outage)))
	if end == nil {
		return outage
	}
	return fault.EndedBecauseOf(end, outage)
}
