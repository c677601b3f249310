package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/semaphore"
)

// This file is added where the library has semaphores, countdown latches and tickets.
func init() {
	permit = func(c *redlatch.Client, name string) redlatch.Locker {
		s := semaphore.NewExpirable(c, name)
		must(s.TrySetPermits(ctx, 1))
		return s
	}
	extensions = append(extensions, (*peer).doCounters)
}

type resumer interface {
	Resume(context.Context, string, ...redlatch.AcquireOption) (*redlatch.Hold, error)
}

func (p *peer) doCounters(command string, args []string) (answer any, err error) {
	switch command {
	case "detach": // NAME
		hold := p.holds[args[0]][0]
		p.holds[args[0]] = nil
		return hold.Detach(ctx, time.Hour)
	case "resume": // KIND NAME TICKET
		hold, err := p.lock(args).(resumer).Resume(ctx, args[2])
		if errors.Is(err, redlatch.ErrTicketSpent) {
			return "spent", nil
		}
		if err == nil {
			p.holds[args[1]] = append(p.holds[args[1]], hold)
		}
		return "held", err
	case "semaphore": // NAME PERMITS
		return semaphore.New(p.client, args[0]).TrySetPermits(ctx, must(strconv.Atoi(args[1])))
	case "acquire": // NAME
		return "ok", semaphore.New(p.client, args[0]).Acquire(ctx, 1)
	case "release": // NAME
		return "ok", semaphore.New(p.client, args[0]).Release(ctx, 1)
	case "latch": // NAME COUNT
		return countdown.New(p.client, args[0]).TrySetCount(ctx, must(strconv.ParseInt(args[1], 10, 64)))
	case "down": // NAME
		return "ok", countdown.New(p.client, args[0]).CountDown(ctx)
	case "await": // NAME
		return "ok", countdown.New(p.client, args[0]).Wait(ctx)
	}
	return nil, errUnknown
}
