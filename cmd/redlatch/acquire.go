package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locking"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/supervise"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
	"github.com/redlatch/redlatch/internal/ticket"
)

const ticketKinds = "plain, fair, write, fenced"

type acquireFlags struct {
	locking.Flags
	lease  time.Duration
	asJSON bool
}

// issued is the output of "redlatch acquire --json".
type issued struct {
	Ticket string       `json:"ticket"`
	Name   string       `json:"name"` // the lock's key in Redis
	Kind   string       `json:"kind"`
	Lease  locks.Millis `json:"leaseMs"`
	Token  int64        `json:"token,omitempty"`
}

func newAcquire(std cli.Stdio) *cobra.Command {
	var f acquireFlags
	cmd := &cobra.Command{
		Use:   "acquire NAME --lease TIME",
		Short: "Acquire a lock and print a ticket for releasing it",
		Long: `acquire takes the lock NAME just as run does, prints a ticket, and exits. The
lock is held until you run "redlatch release TICKET" or --lease expires. Only
"redlatch extend" renews it, and nothing stops your job when it expires, so
prefer run if the job is a single command. With --kind fenced, the token is
printed to stderr, or included in the --json output.

If the ticket cannot be printed, or a signal arrives first, the lock is released.

The exit code is 0 if a ticket was printed, 75 if the lock was not acquired in
time, 69 if the server or the output fails, 64 for invalid arguments, and 128+n
after signal n.`,
		Example: "  ticket=$(redlatch acquire deploy --lease 10m) || exit\n  redlatch release \"$ticket\"\n" +
			"  redlatch acquire --kind fenced --json --wait 1m --lease 10m deploy | jq -r '.ticket, .token'",
		Args: cli.OneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.Options.ServerFlags = f.Locate()
			return f.run(cmd.Context(), std, args[0])
		},
	}
	f.Register(cmd, ticketKinds)
	flags := cmd.Flags()
	flags.DurationVar(&f.lease, "lease", 0, "how long the lock is held if nobody releases it (required)")
	flags.BoolVarP(&f.Options.Verbose, "verbose", "v", false, "report on stderr when waiting for the lock and when it is acquired")
	flags.BoolVar(&f.asJSON, "json", false, "print a JSON object with the ticket")
	return cmd
}

func (f *acquireFlags) complete() error {
	if !f.Changed("lease") {
		return cli.Usagef("acquire needs --lease, such as --lease 10m: the lock expires after that time unless it is released")
	}
	if err := locking.CheckLease("--lease", f.lease); err != nil {
		return err
	}
	if f.Options.Kind == "read" {
		return cli.Usagef("read locks do not support tickets; use redlatch run, or one of these kinds: %s", ticketKinds)
	}
	return f.Flags.Complete()
}

func (f *acquireFlags) run(ctx context.Context, std cli.Stdio, name string) (err error) {
	cli.SurviveSIGPIPE()
	if err := f.complete(); err != nil {
		return err
	}
	cfg, err := f.MappedConfig(std.Say)
	if err != nil {
		return err
	}
	if err := f.CompleteConfig(&cfg); err != nil {
		return err
	}
	name, err = f.LockName(cfg, name, f.Options.Kind)
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 16)
	supervise.Notify(signals)

	opts := f.Options
	opts.Name = name
	opts.Signals = signals
	opts.NextStep = "the ticket was issued"
	acquirer := locking.NewAcquirer(std, opts)
	defer func() {
		signal.Stop(signals)
		if err != nil { // with a ticket, the wait for a blocked stderr would use up the lease
			acquirer.Flush()
		}
	}()
	// The lease from --lease starts only when Detach turns the hold into a ticket. If this process
	// is killed before that, the lock expires after the watchdog timeout.
	client, hold, err := acquirer.Acquire(ctx, cfg)
	if err != nil {
		return err
	}
	// Signals do not cancel Detach, because the ticket in its reply is needed to release the lock.
	bounded, cancel := context.WithTimeout(ctx, locking.ReleaseTimeout)
	defer cancel()
	out := issued{Kind: f.Options.Kind, Lease: locks.Millis(f.lease), Token: hold.Token()}
	out.Ticket, err = hold.Detach(bounded, f.lease)
	if err != nil {
		_ = acquirer.Release(client, hold) // fails if the hold has already ended
		return cli.Exit(cli.ExitUnavailable, err)
	}
	defer client.Close()
	t, err := ticket.Parse(out.Ticket)
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	out.Name = t.Key
	if err := acquirer.UnlessSignalled(ctx, func() error { return f.print(std, acquirer, out) }); err != nil {
		return f.takeBack(acquirer, target.LockerOf(client, out.Kind, name), out, err)
	}
	return nil
}

func (f *acquireFlags) print(std cli.Stdio, acquirer *locking.Acquirer, out issued) (err error) {
	if f.asJSON {
		err = cli.PrintJSONLine(std.Out, out)
	} else {
		if out.Token != 0 {
			acquirer.Report(fmt.Sprintf("the token is %d", out.Token))
			acquirer.Flush() // the work needs the token
		}
		_, err = fmt.Fprintln(std.Out, out.Ticket)
	}
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, fmt.Errorf("cannot print the ticket: %w", err))
	}
	return nil
}

// takeBack releases the lock when the ticket could not be delivered to the user. why is the cause
// of that failure. The returned error wraps why, and says whether the release succeeded.
func (f *acquireFlags) takeBack(acquirer *locking.Acquirer, lock redlatch.TicketLocker, out issued, why error) error {
	ctx, cancel := context.WithTimeout(context.Background(), locking.ReleaseTimeout)
	defer cancel()
	err := lock.Release(ctx, out.Ticket)
	if err == nil || errors.Is(err, redlatch.ErrTicketSpent) {
		return fmt.Errorf("%w; the %s was released", why, acquirer.Noun())
	}
	return fmt.Errorf("%w; the %s may stay held for %s because releasing it failed: %w; try again: %s", why, acquirer.Noun(),
		locks.Short(out.Lease), cli.Cause(err), locks.Command("release", f.Options.ServerFlags, out.Ticket))
}
