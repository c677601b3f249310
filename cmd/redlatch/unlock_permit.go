package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// freePermit frees the permit of --permit.
func (f *unlockFlags) freePermit(ctx context.Context, std stdio, servers *locks.Servers, d *locks.Details) error {
	name := printable.Text(d.Name)
	var p locks.Permit
	var done free.Result
	var held bool
	var err error
	switch {
	case len(d.Holders) > 0 || d.Queued > 0:
		return exit(exitFailed, fmt.Errorf("the key %s is a lock, and has no permits; nothing was changed", name))
	case d.Kind == locks.Permits:
		p, held, err = servers.Permit(ctx, d, f.permit)
	}
	if held && !f.force {
		fmt.Fprintf(std.err, "The permit %s of %s is held: %s.\n", p.ID, name, permitText(p))
		if err := agrees(std); err != nil {
			return err
		}
	}
	if held {
		done, err = free.Permit(ctx, servers, d.Name, p)
	}
	if err != nil {
		return exit(exitUnavailable, err)
	}
	sayUnnotified(std, done)
	done.Hints = f.mappedHints(servers, d)
	what := "freed the permit %s of %s"
	if !done.Freed {
		what = "nobody held the permit %s of %s"
	}
	return f.report(std.out, unlocked{Name: d.Name, Freed: done.Freed, Holders: d.Holders, Hints: done.Hints, Permit: f.permit},
		fmt.Sprintf(what, f.permit, name))
}

// noLock says why unlock leaves a semaphore or a latch alone.
func noLock(servers *locks.Servers, d *locks.Details) error {
	text := fmt.Sprintf("the key %s is %s, and no lock; nothing was changed", printable.Text(d.Name), d.Kind.Noun())
	if len(d.Permits) > 0 {
		text += "; to free one permit, add --permit with an id from: " + servers.Command("inspect", d.Name)
	}
	return exit(exitFailed, errors.New(text))
}

// permitText has the facts about a permit.
func permitText(p locks.Permit) string {
	if p.Lease == locks.NoTTL {
		return "no lease" + noteText(", ", p.Note)
	}
	return "ends in " + locks.Short(p.Lease) + noteText(", ", p.Note)
}
