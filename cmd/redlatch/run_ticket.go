package main

import (
	"github.com/redlatch/redlatch/internal/ticket"
)

// notWithTicket are the flags of run that choose a lock or wait for it. A ticket has its lock.
var notWithTicket = []string{
	"kind", "permits", "resize", "map", "codec", "key-type", "wait", "no-wait", "outage", "conflict-exit-code", "hold-at-least",
}

// useTicket reads the ticket of --ticket, and returns the name of its lock in Redis.
func (f *runFlags) useTicket(std stdio) (key string, err error) {
	if flag := given(f.flags, notWithTicket); flag != "" {
		return "", usagef("--ticket names the lock and has it already, so leave out --%s", flag)
	}
	if f.ticket, err = readTicket(std.in, f.ticketText); err != nil {
		return "", err
	}
	f.names = nameFlags{unmapped: true} // the ticket has the result of the name mapper
	if f.ticket.Kind == ticket.Permits {
		f.permits = int(f.ticket.Number)
	} else {
		f.kindName = f.ticket.Kind
	}
	return f.ticket.Key, nil
}
