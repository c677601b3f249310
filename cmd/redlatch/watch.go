package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
)

type watchFlags struct {
	target.OneLock
	often, length time.Duration
}

func newWatch(std cli.Stdio) *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "watch NAME",
		Short: "Show what happens to a lock, a semaphore or a latch",
		Long: `watch prints a line for each change to a lock, semaphore or latch until you press
Ctrl-C. It reads the key after each message and at the interval set by --every,
so it can miss a hold that is shorter than that.

  held          an owner or permit was already present when watch started
  acquired      an owner acquired the lock, or someone acquired a permit
  renewed       the lease was renewed
  released      the owner or permit is gone: released, lost or expired
  count         the owner's hold count changed
  detached      a ticket took over; the lock was not free in between
  resumed       an owner or permit took over from a ticket, again without a gap
  queued        a waiter joined a fair lock's queue
  left          a waiter left that queue
  owners        how many owners hold the lock, if there are too many to list
  queue         how many waiters are in the queue, if there are 100 or more
  value         a semaphore's free permits, or a latch's count
  total         an expirable semaphore's total capacity
  permits       how many of its permits are held, if there are 100 or more
  waiting       how many clients are waiting for a semaphore or latch
  opened        a latch that had waiters opened
  deleted       any other counter is gone
  message       the waiters were woken
  failed        the server stopped responding
  answered      the server is responding again
  unsubscribed  watch lost its subscription to the messages
  subscribed    watch is receiving the messages again

watch reads about 100 holders, 100 waiters, and 1000 values of a grouped lock.
Beyond that, it reports counts rather than each owner that comes or goes.

A message does not mean that the lock is free. Creating or resuming a ticket with
a shorter lease also sends one, so that waiters learn of the earlier expiry. On a
cluster with SPUBLISH, watch sees no messages for fair locks, semaphores or
latches.`,
		Example:           "  redlatch watch order:1001\n  redlatch watch --json --for 1m order:1001 | jq -r .event | sort | uniq -c",
		Args:              cli.OneName,
		ValidArgsFunction: f.CompleteName,
		RunE:              func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, args[0]) },
	}
	f.Register(cmd, "print a JSON object for each event, one per line")
	cmd.Flags().DurationVar(&f.often, "every", 200*time.Millisecond, "how often to poll the lock")
	cmd.Flags().DurationVar(&f.length, "for", 0, "stop after this time (default: never)")
	return cmd
}

func (f *watchFlags) run(ctx context.Context, std cli.Stdio, name string) error {
	const shortest = 10 * time.Millisecond
	if f.often < shortest || f.length < 0 {
		return cli.Usagef("--every is %v and --for is %v; --every must be at least %v, and --for cannot be negative", f.often, f.length, shortest)
	}
	ctx, finish := cli.Interruptible(ctx)
	defer finish()
	servers, name, err := f.OpenAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	if key := f.MappedName(name); key != "" {
		std.Say(target.MappedText(name, key) + " To watch that key: " + servers.Command("watch", key))
	}
	limited, cancel := cli.CancelAfter(ctx, f.length)
	defer cancel()
	err = servers.Watch(ctx, limited, name, f.often, func(e locks.Event) {
		if f.AsJSON {
			_ = cli.PrintJSONLine(std.Out, e) // a closed pipe ends the program
			return
		}
		fmt.Fprintln(std.Out, e.At.Format("15:04:05.000")+"  "+printable.Line(eventText(e)))
	})
	if sig := finish(); sig != nil {
		return &cli.ExitError{Code: sig.ExitCode()}
	}
	return cli.Exit(cli.ExitUnavailable, err)
}

// eventText describes an event in one line.
func eventText(e locks.Event) string {
	text := fmt.Sprintf("%-8s  ", e.What)
	if e.Text != "" {
		return text + e.Text
	}
	if e.Value != nil {
		return text + strconv.FormatInt(*e.Value, 10) + render.OrMore(e.Partial)
	}
	text += e.Owner + e.Permit
	if e.Client != nil {
		text += " (" + render.Client(e.Client) + ")"
	}
	switch e.What {
	case locks.Held, locks.Acquired, locks.Renewed, locks.Detached, locks.Resumed:
		text += ", ttl " + render.TTL(e.TTL)
	case locks.Entered:
		text += ", " + printable.Count(e.Count, "hold")
	}
	return text + render.Note(", ", e.Note)
}
