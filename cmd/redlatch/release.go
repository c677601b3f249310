package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
)

type releaseFlags struct{ target.TicketFlags }

func newRelease(std cli.Stdio) *cobra.Command {
	var f releaseFlags
	cmd := &cobra.Command{
		Use:   "release TICKET",
		Short: "Release the lock that a ticket holds",
		Long: `release frees the lock or permits held by a ticket from "redlatch acquire" or
from a Go program. It never frees anyone else's lock. If TICKET is "-", it is
read from the first line of stdin.

A ticket contains the lock's name in Redis but not the servers, so specify them
as you would for acquire.

The exit code is 0 if the lock was freed, 64 if the ticket is damaged, and 76 if
the ticket is not valid: it was already used, its lease expired, or it belongs
to another server or database. After exit code 69, it is safe to retry.`,
		Example: "  redlatch release \"$ticket\"\n  redlatch release - < ticket.txt",
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, args[0]) },
	}
	f.Register(cmd)
	return cmd
}

func (f *releaseFlags) run(ctx context.Context, std cli.Stdio, text string) error {
	t, client, err := f.Open(ctx, std, text)
	if err != nil {
		return err
	}
	defer client.Close()
	err = target.LockerOf(client, t.Kind, t.Key).Release(ctx, t.String())
	spent := errors.Is(err, redlatch.ErrTicketSpent)
	if err != nil && !spent {
		return cli.LibraryError(err)
	}
	if f.AsJSON {
		err = cli.PrintJSONLine(std.Out, struct {
			Name  string `json:"name"`
			Kind  string `json:"kind"`
			Freed bool   `json:"freed"`
		}{t.Key, t.Kind, !spent})
	}
	if spent {
		return target.SpentTicket(t)
	}
	return err
}
