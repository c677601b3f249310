package session

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// Call runs one script within the command timeout and limit.
func Call[T any](limit context.Context, s *Session, c lua.Call[T]) (T, error) {
	v, _, err := CallAndNode(limit, s, s.Timeouts.Command, c)
	return v, err
}

// CallAndNode runs one script, and also returns the node that was asked last.
func CallAndNode[T any](limit context.Context, s *Session, within time.Duration, c lua.Call[T]) (T, *topology.Node, error) {
	ctx := WithTimeout(limit, within)
	defer ctx.End()
	v, by, err := topology.Send(ctx, s.Servers, c, topology.Direct[T])
	return v, by, s.Failed(err)
}

// Ping returns nil if every master runs a script now. It asks once.
func (s *Session) Ping(ctx context.Context) error {
	if ctx.Err() != nil {
		return s.EndOf(ctx)
	}
	if err := s.TryServers(ctx); err != nil {
		return err
	}
	return s.Retry(ctx, func(error) bool { return false }, func(limit context.Context) error {
		one := WithTimeout(limit, s.Timeouts.Command)
		defer one.End()
		return s.Failed(topology.Ping(one, s.Servers))
	})
}

// Write says whether RestartDelay applies to a request.
type Write uint8

// The kinds of writes.
const (
	Update   Write = iota // changes, passes on or releases something that is held already
	NewGrant              // takes a lock or permits anew, which a young server must not grant
)

// Commit sends a request that grants a lock, and waits until replicas have it, where there are any.
// After ErrNotReplicated the lock was granted, and must be given back.
func (s *Session) Commit(limit context.Context, within time.Duration, w Write, c lua.Call[lua.Grant]) (lua.Grant, error) {
	ctx := WithTimeout(limit, within)
	defer ctx.End()
	send := topology.Replicated
	if w == NewGrant && s.Config.RestartDelay > 0 {
		send = topology.NewGrant
	}
	granted, _, err := topology.Send(ctx, s.Servers, c, send)
	err = s.Failed(err)
	s.Outages.asked(c.Keys[0], err)
	return granted, err
}

// GuardRelease makes a release survive a failover. by is the master that has answered it. repeat is
// called if the next master may not have the release, until the session's time until. It must not
// block, and must do no harm if it is called twice.
//
// With freed, the release may have had an effect, and is repeated at once if the layout names
// another master. A repetition that found nothing must not say so: while a slot moves, each one
// would cause the next.
func (s *Session) GuardRelease(by *topology.Node, key string, until clock.Instant, freed bool, repeat func()) {
	if !s.Servers.Replicates() {
		return
	}
	by.Writes.Guard(key, s.WallTime(until), repeat)
	if freed && s.Servers.Master(key) != by { // it was replaced while it answered, or the slot is moving
		repeat()
	}
}

// All runs scripts within the command timeout, in one pipeline for each master. A script whose slot
// is moving is not redirected, see [topology.Unsettled]: most scripts have several keys, and until
// the move is over no server has all of them.
func All[T any](s *Session, calls []lua.Call[T]) []lua.Result[T] { return AllWithin(s.Life, s, calls) }

// AllWithin is All for a call's requests, which end with limit.
func AllWithin[T any](limit context.Context, s *Session, calls []lua.Call[T]) []lua.Result[T] {
	if len(calls) == 0 {
		return nil
	}
	ctx := WithTimeout(limit, s.Timeouts.Command)
	defer ctx.End()
	return failedAll(s, topology.RunAll(ctx, s.Servers, calls))
}

// Failed marks the error of a request.
func (s *Session) Failed(err error) error {
	switch {
	case err == nil:
		return nil
	case s.Life.Err() != nil:
		return fault.ErrClosed
	case errors.Is(err, fault.ErrNotReplicated): // the request itself did not fail
		return err
	default:
		return fault.OfRequest(err)
	}
}

func failedAll[T any](s *Session, results []lua.Result[T]) []lua.Result[T] {
	for i := range results {
		results[i].Err = s.Failed(results[i].Err)
	}
	return results
}
