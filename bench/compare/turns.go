package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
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
	// overtime is by how much a turn may be longer than its load says.
	overtime time.Duration
}

// overtime lets the last of a thousand waiters of a fair lock finish, and a lease end.
const overtime = 3 * time.Minute

var errOverdue = errors.New("its turn did not end")

// run has the library do a load. A library that hangs need not heed its context, so it is left
// behind at the deadline. The comparison then fails, and closes its client.
func (p *player) run(ctx context.Context, load libraries.Load) (libraries.Outcome, error) {
	limit := load.Time + p.overtime
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w within %v", errOverdue, limit))
	defer cancel()
	var outcome libraries.Outcome
	ended := make(chan error, 1)
	go func() {
		var err error
		outcome, err = p.client.Run(ctx, load)
		ended <- err
	}()
	select {
	case err := <-ended:
		return outcome, err
	case <-ctx.Done():
		return libraries.Outcome{}, context.Cause(ctx)
	}
}

// servers are a Redis alone, and one with a replica.
type servers struct{ single, master, replica *redistest.Server }

// of says which server a comparison needs, and where the libraries find it.
func (s servers) of(c *comparison) (*redistest.Server, libraries.Servers) {
	if c.replicated {
		return s.master, libraries.Servers{Master: s.master.Addr(), Replica: s.replica.Addr()}
	}
	return s.single, libraries.Servers{Master: s.single.Addr()}
}

// measure lets the libraries do the work in short turns. So other work on the machine slows all of
// them alike, and each round gives ratios of its own.
func (c *comparison) measure(ctx context.Context, p plan, s servers) (players []*player, err error) {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		for _, l := range players {
			err = errors.Join(err, l.client.Close(ctx))
		}
	}()
	server, addresses := s.of(c)
	for _, l := range p.libraries {
		open := c.opener(l)
		if open == nil {
			continue
		}
		opened := &player{Library: l, load: c.load, overtime: overtime}
		opened.load.Prefix = fmt.Sprintf("%d:", len(players))
		if opened.load.Time == 0 {
			opened.load.Time = p.slice
		}
		clients := max(c.clients, 1)
		if l.Floor && c.load.OneLock { // it can't wait
			opened.load.Callers, clients = 1, 1
		}
		if opened.client, err = open(ctx, addresses, clients); err != nil {
			return players, fmt.Errorf("%s: open: %w", l.Name, err)
		}
		players = append(players, opened)
		if err := opened.warmUp(ctx, c.warmUp, p.warmUp); err != nil {
			return players, fmt.Errorf("%s: warm up: %w", l.Name, err)
		}
	}
	rounds := p.rounds
	if c.rounds > 0 {
		rounds = min(rounds, c.rounds)
	}
	for round := range rounds {
		for i := range players {
			l := players[(i+round)%len(players)] // each round begins with another one
			t, err := l.play(ctx, server)
			if err != nil {
				return players, fmt.Errorf("%s: %w", l.Name, err)
			}
			l.turns = append(l.turns, t)
		}
	}
	return players, nil
}

// warmUp lets the library work once. A JVM compiles its code only after many calls, so it works
// for longer before: first with many callers, which makes the most calls, and then as in its turns.
func (p *player) warmUp(ctx context.Context, callers int, jvm time.Duration) error {
	load := p.load
	load.Time = min(load.Time, time.Second)
	var loads []libraries.Load
	if p.JVM && jvm > 0 {
		long := p.load
		long.Time = jvm / 2
		busy := long
		busy.Callers, busy.OneLock = 64, false
		loads = append(loads, busy, long)
	}
	if callers > 0 {
		load.Callers = callers
	}
	for _, load := range append(loads, load) {
		if _, err := p.run(ctx, load); err != nil {
			return err
		}
	}
	return nil
}

func (p *player) play(ctx context.Context, s *redistest.Server) (t turn, err error) {
	runtime.GC() // the garbage of the one before, and its keys
	if _, err := s.TryDo("FLUSHALL"); err != nil {
		return t, err
	}
	before, err := resetWork(s)
	if err != nil {
		return t, err
	}
	if t.Outcome, err = p.run(ctx, p.load); err != nil {
		return t, err
	}
	t.server, err = readWork(s)
	t.server.cpu -= before.cpu
	t.length = p.load.Time
	return t, err
}
