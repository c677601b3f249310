package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

func newFair(std cli.Stdio) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fair",
		Short: "Repair a fair lock's queue",
		Args:  cli.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newFairDrop(std))
	return cmd
}

func newFairDrop(std cli.Stdio) *cobra.Command {
	var v connect.View
	cmd := &cobra.Command{
		Use:   "drop NAME OWNER",
		Short: "Remove a waiter from a fair lock's queue",
		Long: `drop removes a waiter from the queue of the fair lock NAME. If the lock is free,
it wakes the next waiter. Use it for a waiter that was killed or is paused.
Otherwise, the others wait for it for up to 30 s, or 5 minutes if the lock is
shared with Redisson older than 4.9.0. "redlatch inspect NAME" shows the queue.
A waiter that turns out to be alive rejoins the queue at the back.

The exit code is 0 if the waiter was removed, and 1 if it was not in the queue.`,
		Example: "  redlatch fair drop order:1001 8743c9c0-0795-4907-87fd-6c719a6b4586:47",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return cli.Usagef("%s needs a lock name and an owner; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			return nil
		},
		ValidArgsFunction: v.CompleteName,
		RunE:              func(cmd *cobra.Command, args []string) error { return drop(cmd.Context(), std, &v, args[0], args[1]) },
	}
	v.Register(cmd, "print a JSON object")
	return cmd
}

func drop(ctx context.Context, std cli.Stdio, v *connect.View, name, owner string) error {
	servers, err := v.Open(ctx, std)
	if err != nil {
		return err
	}
	defer servers.Close()
	dropped, err := free.DropWaiter(ctx, servers, name, owner)
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	what := "removed %s from the queue of %s\n"
	if !dropped {
		what = "%s is not in the queue of %s\n"
	}
	if v.AsJSON {
		err = cli.PrintJSONLine(std.Out, struct {
			Name    string `json:"name"`
			Owner   string `json:"owner"`
			Dropped bool   `json:"dropped"`
		}{name, owner, dropped})
	} else {
		_, err = fmt.Fprintf(std.Out, what, printable.Text(owner), printable.Text(name))
	}
	if err == nil && !dropped {
		return &cli.ExitError{Code: cli.ExitFailed}
	}
	return cli.Exit(cli.ExitUnavailable, err)
}
