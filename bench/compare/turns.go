package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/writes"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// turn is what one library has done in its turn of a round.
type turn struct {
	libraries.Outcome
	length time.Duration
	server serverWork
}

// player is a library that takes part in a comparison, and its turns, one for each round.
type player struct {
	*libraries.Library
	client libraries.Client
	load   libraries.Load
	turns  []turn
	err    error // why it takes no further turn
}

// overtime is by how much a turn may be longer than its load says. For a library with waiters, it
// lets the last of hundreds finish, and a lease end.
func (p *player) overtime() time.Duration {
	if p.Waits {
		return 3 * time.Minute
	}
	return 20 * time.Second
}

var errOverdue = errors.New("it did not end")

// run has the library do a load.
func (p *player) run(ctx context.Context, load libraries.Load) (libraries.Outcome, error) {
	var outcome libraries.Outcome
	err := within(ctx, load.Time+p.overtime(), func(ctx context.Context) (err error) {
		outcome, err = p.client.Run(ctx, load)
		return err
	})
	if err != nil {
		return libraries.Outcome{}, err
	}
	return outcome, nil
}

// within leaves a call behind at the deadline: a library that hangs need not heed its context.
func within(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w within %v", errOverdue, limit))
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- call(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// servers are a Redis alone, one with a replica, and the cluster and databases that the run needs.
type servers struct {
	single, master, replica *redistest.Server
	cluster                 *cluster
	databases               databases
}

// of says which server a comparison needs, and where the libraries find it.
func (s servers) of(c *comparison) (*redistest.Server, libraries.Servers) {
	if c.replicated {
		return s.master, libraries.Servers{Master: s.master.Addr(), Replica: s.replica.Addr()}
	}
	addresses := libraries.Servers{Master: s.single.Addr()}
	if c.sql != nil {
		database := s.databases[c.sql.dialect]
		addresses.SQL = writes.Target{Database: database, Driver: c.sql.driver, Address: database.Address()}
	}
	return s.single, addresses
}

// measure lets the libraries do the work in short turns. So other work on the machine slows all of
// them alike, and each round gives ratios of its own.
// It returns those that have done all their turns, and the errors of the others.
func (c *comparison) measure(ctx context.Context, p plan, s servers) (finished []*player, err error) {
	if c.clustered {
		masters, addresses := s.cluster.masters()
		return c.alternate(ctx, p, addresses, masters...)
	}
	server, addresses := s.of(c)
	if !c.distant {
		return c.alternate(ctx, p, addresses, server)
	}
	proxy, err := delay.Spawn(ctx, addresses.Master, roundTrip, 0)
	if err != nil {
		return nil, err
	}
	defer proxy.Close()
	addresses.Master = proxy.Address
	if c.sql != nil {
		toDatabase, err := delay.SpawnForDatabase(ctx, addresses.SQL.Address, server.Addr(), roundTrip)
		if err != nil {
			return nil, err
		}
		defer toDatabase.Close()
		addresses.SQL.Address = toDatabase.Address
	}
	if c.replicated {
		defer func() { err = errors.Join(err, s.replicateFrom(ctx, s.master.Addr())) }()
		if err := s.replicateFrom(ctx, proxy.Address); err != nil {
			return nil, err
		}
	}
	return c.alternate(ctx, p, addresses, server)
}

func (c *comparison) alternate(ctx context.Context, p plan, addresses libraries.Servers, masters ...*redistest.Server) (finished []*player, err error) {
	var players []*player
	for _, l := range p.libraries {
		if c.opener(l) != nil {
			players = append(players, c.enter(ctx, p, l, addresses, len(players)))
		}
	}
	for round := range min(p.rounds, cmp.Or(c.rounds, p.rounds)) {
		for i := range players {
			l := players[(i+round)%len(players)] // each round begins with another one
			if l.err == nil {
				var t turn
				t, l.err = l.play(ctx, masters, c.computing)
				l.turns = append(l.turns, t)
			}
		}
	}
	for _, l := range players {
		if l.err == nil {
			finished = append(finished, l)
		}
		if l.client != nil {
			l.err = errors.Join(l.err, within(context.WithoutCancel(ctx), time.Minute, l.client.Close))
		}
		if l.err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", l.Name, l.err))
		}
	}
	return finished, err
}

// enter opens a library and warms it up. Its number gives it names of its own.
func (c *comparison) enter(ctx context.Context, p plan, l *libraries.Library, addresses libraries.Servers, number int) *player {
	opened := &player{Library: l, load: c.load}
	opened.load.Prefix, opened.load.Time = fmt.Sprintf("%d:", number), cmp.Or(c.load.Time, p.slice)
	clients := max(c.clients, 1)
	if l.Floor && c.load.OneLock { // it can't wait, so it needs no time to fill a queue either
		opened.load.Callers, opened.load.Time, clients = 1, p.slice, 1
	}
	if client, err := c.opener(l)(ctx, addresses, clients); err != nil {
		opened.err = fmt.Errorf("open: %w", err)
	} else {
		opened.client = client
		opened.err = opened.warmUp(ctx, p.warmUp)
	}
	return opened
}

// warmUp lets the library work once. A JVM compiles its code only after many calls, so it works
// for longer before: first with many callers, which makes the most calls, and then as in its turns.
func (p *player) warmUp(ctx context.Context, jvm time.Duration) error {
	load := p.load
	load.Time = min(load.Time, time.Second)
	if load.Names > 0 {
		load.Time /= 5 // enough to connect, and to load the scripts
	}
	var loads []libraries.Load
	if p.JVM && jvm > 0 {
		long := p.load
		long.Time = jvm / 2
		if long.Names == 0 { // so many callers would hardly get their sets
			loads = append(loads, crowded(long))
		}
		loads = append(loads, long)
	}
	if load.Rate > 0 { // a pool shall not have to connect within a turn
		load.Time /= 2
		loads = append(loads, crowded(load))
	}
	for _, load := range append(loads, load) {
		if _, err := p.run(ctx, load); err != nil {
			return err
		}
	}
	return nil
}

// crowded gives a load many callers, which neither pause nor share a lock.
func crowded(load libraries.Load) libraries.Load {
	load.Callers = libraries.RequestPool
	load.Rate = 0
	load.OneLock = false
	return load
}

func (p *player) play(ctx context.Context, masters []*redistest.Server, computing int) (t turn, err error) {
	runtime.GC() // the garbage of the one before, and its keys
	before, err := resetServers(masters)
	if err != nil {
		return t, err
	}
	stop := compute(computing)
	t.Outcome, err = p.run(ctx, p.load)
	stop()
	if err != nil {
		return t, err
	}
	t.server, err = readWork(masters)
	t.server.cpu -= before.cpu
	t.length = p.load.Time
	return t, err
}
