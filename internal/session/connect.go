package session

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// connect finds the servers, and checks that locks can work there, before anybody relies on it. A
// failover closes the connections of all clients, so one closed connection is no error yet.
func (s *Session) connect(ctx context.Context, o topology.Options) (*topology.Topology, error) {
	servers, err := s.connectOnce(ctx, o)
	if conn.ClosedByServer(err) && ctx.Err() == nil {
		return s.connectOnce(ctx, o)
	}
	return servers, err
}

func (s *Session) connectOnce(ctx context.Context, o topology.Options) (*topology.Topology, error) {
	servers, err := topology.Open(ctx, s.Config, o)
	if err != nil {
		return nil, conn.Explain(err)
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
	s.warnOfReplicas(servers)
	return servers, nil
}

// warnOfReplicas logs if the configured master is a replica, or if config.Single ignores a replica.
func (s *Session) warnOfReplicas(servers *topology.Topology) {
	mode := s.Config.Servers.Mode()
	if mode != config.ModeSingle && mode != config.ModeMasterSlave {
		return
	}
	server := servers.Master("")
	switch id := server.Identity(); {
	case id.Replica:
		s.Log.Warn("the server is a replica and grants no lock; use config.Primary with the address of its master",
			"server", server.Address())
	case id.Replicas > 0 && mode == config.ModeSingle:
		s.Log.Warn("the server has a replica, and config.Single waits for none, so a failover can lose a lock; "+
			"use config.Sentinel or config.Primary", "server", server.Address(), "replicas", id.Replicas)
	}
}

// check tries on every master what locks need. One answer is enough: others may be unreachable now.
func (s *Session) check(ctx context.Context, servers *topology.Topology) error {
	ctx, cancel := context.WithTimeout(ctx, s.Config.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, master := range servers.Masters() {
		asking.Go(func() { s.checkEviction(ctx, servers, master) })
	}
	answered, unreachable := false, error(nil)
	for _, err := range topology.Probe(ctx, servers) {
		switch r := reply.Of(err); {
		case err == nil:
			answered = true
		case r.Is() && !r.Retryable():
			return conn.Explain(err)
		default:
			unreachable = err
		}
	}
	if !answered {
		return conn.Explain(unreachable)
	}
	return servers.RequireAges()
}

// connectLate repeats connectOnce until it succeeds. It returns nil if the client is closed first.
func (s *Session) connectLate(o topology.Options) *topology.Topology {
	for try := 0; ; try++ {
		servers, err := s.connectOnce(s.Life, o)
		if err == nil && try > 0 {
			o.Log.Info("connected", "attempts", try+1)
		}
		if err == nil || s.Life.Err() != nil {
			return servers
		}
		if s.failure.Swap(&err) == nil {
			o.Log.Warn("can't connect yet; tried again and again", "servers", s.Config.Servers.String(), "error", err)
		}
		if r := reply.Of(err); r.Is() && !r.Retryable() && !conn.LoginMayChange(err) {
			s.refuse()
		}
		if !s.pauseConnecting(s.Config.RetryDelay.Next(try)) {
			return nil
		}
	}
}

// These two make a single attempt cost what it costs a client that was connected before.
const (
	// leastPause is for how long the failure of an attempt to connect is the answer to all.
	leastPause = 50 * time.Millisecond
	// answerSoon is how long a single attempt waits for a server that has failed before.
	answerSoon = 250 * time.Millisecond
)

// pauseConnecting follows a failed attempt to connect. It is false when the client was closed.
func (s *Session) pauseConnecting(d time.Duration) bool {
	close(*s.tried.Load())
	select {
	case <-time.After(min(d, leastPause)):
	case <-s.Life.Done():
	}
	s.tried.Store(new(make(chan struct{})))
	select {
	case <-time.After(d - leastPause):
	case <-s.hurry:
	case <-s.Life.Done():
	}
	return s.Life.Err() == nil
}

func (s *Session) isConnected() bool {
	select {
	case <-s.connected:
		return true
	default:
		return false
	}
}

// TryServers is AwaitServers for a call that asks once. It has the client connect now, and waits
// for that attempt only.
func (s *Session) TryServers(ctx context.Context) error {
	if s.isConnected() {
		return nil
	}
	wait, tried := s.Config.Timeout, *s.tried.Load()
	if s.failure.Load() != nil {
		wait = min(wait, answerSoon)
		Notify(s.hurry)
	}
	return s.awaitServers(ctx, wait, tried)
}

// AwaitServers waits until there are servers, for wait or else for ConnectTimeout. It ends
// sooner with ctx, when a server has refused the client, and when the session drains: with
// ErrClosed.
func (s *Session) AwaitServers(ctx context.Context, wait time.Duration) error {
	if s.isConnected() {
		return nil
	}
	if wait <= 0 {
		wait = s.Config.ConnectTimeout
	}
	return s.awaitServers(ctx, wait, nil)
}

func (s *Session) awaitServers(ctx context.Context, wait time.Duration, failed <-chan struct{}) error {
	if s.Rejects(ClassNewCall) {
		return fault.ErrClosed
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var end error // of ctx
	select {
	case <-s.connected:
		return nil
	case <-s.Rejecting(ClassNewCall):
		return fault.ErrClosed
	case <-ctx.Done():
		end = s.EndOf(ctx)
	case <-s.refused:
	case <-failed:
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
