package main

import (
	"context"
	"strings"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// handle is a lock of any kind.
type handle interface {
	redlatch.TicketLocker
	Inspect(ctx context.Context) (redlatch.Inspection, error)
}

// kind is a kind of lock that the tool can acquire.
type kind struct {
	name string
	lock func(c *redlatch.Client, name string) handle
}

var kinds = []kind{
	{"plain", func(c *redlatch.Client, name string) handle { return rlock.New(c, name) }},
	{"fair", func(c *redlatch.Client, name string) handle { return fairlock.New(c, name) }},
	{"read", func(c *redlatch.Client, name string) handle { return rwlock.New(c, name).Read() }},
	{"write", func(c *redlatch.Client, name string) handle { return rwlock.New(c, name).Write() }},
	{"fenced", func(c *redlatch.Client, name string) handle { return fencedlock.New(c, name) }},
}

func kindNames() string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = k.name
	}
	return strings.Join(names, ", ")
}

func kindNamed(name string) (kind, error) {
	for _, k := range kinds {
		if k.name == name {
			return k, nil
		}
	}
	return kind{}, cli.Usagef("--kind is %q; the kinds are: %s", name, kindNames())
}

// lockerOf returns the lock or the semaphore for the kind of a ticket. The client's name mapper
// applies to name.
func lockerOf(client *redlatch.Client, kindName, name string) redlatch.TicketLocker {
	if k, err := kindNamed(kindName); err == nil {
		return k.lock(client, name)
	}
	return semaphore.NewExpirable(client, name)
}
