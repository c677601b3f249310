package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

type watchFlags struct {
	oneLock
	often, length time.Duration
}

func newWatch(std stdio) *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "watch NAME",
		Short: "Show what happens to a lock, a semaphore or a latch",
		Long: `watch prints a line each time when the lock is acquired, renewed or released,
when a waiter joins or leaves the queue of a fair lock, and for each message. It
looks at the lock after each message, and every --every. What is shorter can be
missed. Ctrl-C ends it.

A message only wakes the waiters; the event "released" says that the holder has
gone. A ticket shows as "detached" and "resumed", and the lock is never free in
between. If such a step shortens the lease, it sends the message of a release, so
that the waiters learn of the earlier end.

For a semaphore or a latch, it prints its number and how many clients wait, and
for an expirable semaphore what happens to each permit.

An outage shows as "failed" and "answered", and a lost subscription as
"unsubscribed" and "subscribed". On a cluster with SPUBLISH, watch sees no
messages of fair locks, semaphores and latches.`,
		Example:           "  redlatch watch order:1001\n  redlatch watch --json --for 1m order:1001 | jq -r .event | sort | uniq -c",
		Args:              oneName,
		ValidArgsFunction: f.completeName,
		RunE:              func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, args[0]) },
	}
	f.register(cmd, "print a JSON object for each event, one per line")
	cmd.Flags().DurationVar(&f.often, "every", 200*time.Millisecond, "how often to look at the lock")
	cmd.Flags().DurationVar(&f.length, "for", 0, "stop after this time (default: never)")
	return cmd
}

func (f *watchFlags) run(ctx context.Context, std stdio, name string) error {
	const shortest = 10 * time.Millisecond
	if f.often < shortest || f.length < 0 {
		return usagef("--every is %v and --for is %v; allowed are %v or more, and no negative time", f.often, f.length, shortest)
	}
	ctx, finish := interruptible(ctx)
	defer finish()
	servers, name, err := f.openAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	if key := f.mappedName(name); key != "" {
		std.say(mappedText(name, key) + " To watch that: " + servers.Command("watch", key))
	}
	limited, cancel := within(ctx, f.length)
	defer cancel()
	err = servers.Watch(ctx, limited, name, f.often, func(e locks.Event) {
		if f.asJSON {
			_ = printLine(std.out, e) // a closed pipe ends the program
			return
		}
		fmt.Fprintln(std.out, e.At.Format("15:04:05.000")+"  "+printable.Line(eventText(e)))
	})
	if sig := finish(); sig != nil {
		return &exitError{code: sig.code()}
	}
	return exit(exitUnavailable, err)
}

// eventText describes an event in one line.
func eventText(e locks.Event) string {
	text := fmt.Sprintf("%-8s  ", e.What)
	if e.Text != "" {
		return text + e.Text
	}
	if e.Value != nil {
		return text + strconv.FormatInt(*e.Value, 10)
	}
	text += e.Owner + e.Permit
	if e.Client != nil {
		text += " (" + clientText(e.Client) + ")"
	}
	switch e.What {
	case locks.Held, locks.Acquired, locks.Renewed, locks.Detached, locks.Resumed:
		text += ", ttl " + ttlOf(e.TTL)
	case locks.Entered:
		text += ", " + printable.Count(e.Count, "hold")
	}
	return text + noteText(", ", e.Note)
}
