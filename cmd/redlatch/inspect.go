package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
)

func newInspect(std cli.Stdio) *cobra.Command {
	var v target.OneLock
	cmd := &cobra.Command{
		Use:        "inspect NAME",
		SuggestFor: []string{"show", "status", "info", "get", "who"},
		Short:      "Show who holds a lock, who is waiting, and what to do",
		Long: `inspect shows who holds the lock, how long it remains valid, who is waiting, and
what that means. It changes nothing. NAME is the name in Redis, after any name
mapping. With --map, NAME is a key in that map. For an expirable semaphore,
inspect lists the held permits and explains how to free one.

A connected Go holder is marked "Go" and shown with its host and process, or its
OwnerLabel, which may be the clientName from the Java config file. Within ten
seconds, it also stores a record that survives a crash: how long it has held the
lock, its host and process, and its code. Each text is truncated to 256 bytes.
For a Java holder, inspect can only name the thread and the possible services.

If a fair lock's waiter is not listening for releases, it has probably crashed.
inspect shows when it will be considered dead. After that, the queue skips it.

inspect lists about 100 holders, waiters or permits, and reports the full count
of each. It lists all holders if Redis returns them at once. For a grouped lock,
it reads 1000 values, and a count with "+" is a lower bound.

The exit code is 0 if someone holds the lock, is in a fair lock's queue, or holds
a permit of an expirable semaphore. Otherwise it is 1. That includes latches and
all other semaphores, because Redis does not record holders for them. With
--json, "counter" and "listening" show whether anyone is waiting for them.`,
		Example: "  redlatch inspect order:1001\n  redlatch inspect --json order:1001 | jq '.holders[].client'\n" +
			"  redlatch inspect --map carts --codec kryo5 --key-type long 1001\n" +
			"  redlatch inspect $'name\\nwith a line break'",
		Args:              cli.OneName,
		ValidArgsFunction: v.CompleteName,
		RunE:              func(cmd *cobra.Command, args []string) error { return inspect(cmd.Context(), std, &v, args[0]) },
	}
	v.Register(cmd, "print a JSON object")
	return cmd
}

func inspect(ctx context.Context, std cli.Stdio, v *target.OneLock, name string) error {
	servers, name, err := v.OpenAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	d, err := servers.Inspect(ctx, name)
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	d.Hints = slices.Insert(d.Hints, 0, v.MappedHints(servers, &d)...)
	if v.AsJSON {
		err = cli.PrintJSON(std.Out, d)
	} else {
		err = printDetails(std.Out, &d)
	}
	if err == nil && !d.Exists() {
		return &cli.ExitError{Code: cli.ExitFailed} // the output already says that nobody holds the lock
	}
	return err
}

func printDetails(out io.Writer, d *locks.Details) error {
	if _, err := fmt.Fprintln(out, printable.Text(d.Name)); err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	if err := render.Table(out, render.DetailRows(d)); err != nil {
		return err
	}
	for _, line := range render.HintLines(d.Hints, cli.TerminalWidth(out)) {
		fmt.Fprintln(out, line)
	}
	return nil
}
