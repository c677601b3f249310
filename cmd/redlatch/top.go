package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/top"
)

type topFlags struct {
	connect.View
	every, length time.Duration
	sort          string
}

func newTop(std cli.Stdio) *cobra.Command {
	var f topFlags
	cmd := &cobra.Command{
		Use:   "top [PATTERN]",
		Short: "Monitor all locks: holders, waiters and release rates",
		Long: `top shows the locks that are held or have waiters, and refreshes every second.

HELD is how long the current holder has held the lock. A ">" means that it may
have held the lock before top first saw it. Within ten seconds, a Go holder
stores its actual age and its CODE. RENEWED is the number of renewals that top
has seen, and PER SEC is the number of releases per second.

If there are more than 1000 locks, top shows those with the most waiters, plus
some others. Like ls, it counts job marks instead of listing them, unless you
pass PATTERN or --json. Also like ls, it reads only about 30 values of a grouped
lock.

WAITING counts processes, not calls: one client, or one entry in the wait list,
can represent many goroutines. Only "queued", for a fair lock, counts each waiter.

Keys: up and down select a lock, Enter shows its details, Esc goes back, s changes
the sort order, / filters by name, and q quits.

Without a terminal, top prints a table at each refresh. It finishes the first
table even if that takes longer than --for.`,
		Example: "  redlatch top\n  redlatch top --sort rate 'order:*'\n  redlatch top --json --for 10s > locks.jsonl",
		Args:    cobra.MaximumNArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, append(args, "")[0]) },
	}
	f.Register(cmd, "print a JSON object for each lock at each refresh, one per line")
	cmd.Flags().DurationVar(&f.every, "every", time.Second, "how often to refresh")
	cmd.Flags().DurationVar(&f.length, "for", 0, "stop after this time (default: never)")
	cmd.Flags().StringVar(&f.sort, "sort", "waiting", "`order` of the locks: waiting, rate, held or name")
	cli.CompleteFlag(cmd, "sort", "waiting", "rate", "held", "name")
	return cmd
}

func (f *topFlags) run(ctx context.Context, std cli.Stdio, pattern string) error {
	const shortest = 100 * time.Millisecond
	order := slices.IndexFunc(top.Orders, func(o top.Order) bool { return o.Name == f.sort })
	switch {
	case order < 0:
		return cli.Usagef("--sort is %s; must be waiting, rate, held or name", printable.Argument(f.sort))
	case f.every < shortest || f.length < 0:
		return cli.Usagef("--every is %v and --for is %v; --every must be at least %v, and --for cannot be negative", f.every, f.length, shortest)
	}
	ctx, finish := cli.Interruptible(ctx)
	defer finish()
	servers, err := f.Open(ctx, std)
	if err != nil {
		return err
	}
	defer servers.Close()
	limited, cancel := cli.CancelAfter(ctx, f.length)
	defer cancel()
	survey := servers.Survey(locks.Search{
		Pattern: pattern, Limit: top.MaxLocks, Counters: true, WaitersFirst: true, CountMarks: pattern == "" && !f.AsJSON,
	})
	defer survey.Close()
	if _, interactive := cli.Terminal(std.Out); !interactive || f.AsJSON || os.Getenv("TERM") == "dumb" {
		err = f.printEachRefresh(ctx, limited, std, survey, order)
	} else {
		screen := top.NewScreen(limited, servers, survey, f.every, order)
		_, err = tea.NewProgram(screen, tea.WithContext(limited), tea.WithInput(std.In), tea.WithOutput(std.Out)).Run()
		if limited.Err() != nil {
			err = nil
		}
	}
	if sig := finish(); sig != nil {
		return &cli.ExitError{Code: sig.ExitCode()}
	}
	return cli.Exit(cli.ExitUnavailable, err)
}

// printEachRefresh prints all locks at each refresh, until the context limited is done. The first
// refresh uses ctx instead. Otherwise a short --for could cancel that refresh, and the output would
// wrongly show no locks.
func (f *topFlags) printEachRefresh(ctx, limited context.Context, std cli.Stdio, survey *locks.Survey, order int) error {
	ticker := time.NewTicker(f.every)
	defer ticker.Stop()
	for first := true; ; first = false {
		rows, err := survey.Next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && first {
			return err
		}
		if err != nil { // keep going, because the server may recover
			fmt.Fprintln(std.Err, cli.Message(err))
		}
		top.Orders[order].Sort(rows)
		if err := f.print(std.Out, rows); err != nil {
			return err
		}
		for _, line := range render.Omissions(survey.Omitted(), top.TooManyLocks) {
			std.Say(line)
		}
		ctx = limited
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

func (f *topFlags) print(out io.Writer, rows []locks.Row) error {
	if f.AsJSON {
		return cli.PrintJSONLines(out, rows)
	}
	if err := render.LockTable(out, top.Table(rows)); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out)
	return cli.Exit(cli.ExitUnavailable, err)
}
