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
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/supervise"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ticket"
)

const ticketKinds = "plain, fair, write, fenced"

type acquireFlags struct {
	takeFlags
	lease  time.Duration
	asJSON bool
}

// issued is what acquire prints with --json.
type issued struct {
	Ticket string       `json:"ticket"`
	Name   string       `json:"name"` // in Redis
	Kind   string       `json:"kind"`
	Lease  locks.Millis `json:"leaseMs"`
	Token  int64        `json:"token,omitempty"`
}

func newAcquire(std cli.Stdio) *cobra.Command {
	var f acquireFlags
	cmd := &cobra.Command{
		Use:   "acquire NAME --lease TIME",
		Short: "Take a lock, and print a ticket that frees it",
		Long: `acquire takes the lock NAME as run does, prints a ticket, and ends. The lock
stays until "redlatch release TICKET", or until --lease is over. Nobody renews
it, unless by "redlatch extend", and nothing stops your work at its end: if one
command can do the work, use run. With --kind fenced, the token is on stderr, or
in the output of --json.

If the ticket can't be printed, or a signal comes before, the lock is released.

The exit code is 0 with a ticket, 75 if the lock was not acquired in time, 69 if
the server or the output fails, 64 for wrong arguments, and 128+n after signal n.`,
		Example: "  ticket=$(redlatch acquire deploy --lease 10m) || exit\n  redlatch release \"$ticket\"\n" +
			"  redlatch acquire --kind fenced --json --wait 1m --lease 10m deploy | jq -r '.ticket, .token'",
		Args: cli.OneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.typedFlags = f.Locate()
			return f.run(cmd.Context(), std, args[0])
		},
	}
	f.register(cmd, ticketKinds)
	flags := cmd.Flags()
	flags.DurationVar(&f.lease, "lease", 0, "how long the lock stays if nobody releases it (required)")
	flags.BoolVarP(&f.verbose, "verbose", "v", false, "say on stderr when acquire waits for the lock, and acquires it")
	flags.BoolVar(&f.asJSON, "json", false, "print a JSON object with the ticket")
	return cmd
}

func (f *acquireFlags) complete() error {
	switch {
	case !f.Changed("lease"):
		return cli.Usagef("acquire needs --lease, such as --lease 10m: the lock ends then, if nobody has released it")
	case f.lease == 0 || !leaseFits(f.lease):
		return cli.Usagef("--lease is %v; allowed is %v to %v", f.lease, shortestLease, config.MaxLease)
	case f.kindName == "read":
		return cli.Usagef("a read lock has no tickets; use redlatch run, or one of these kinds: %s", ticketKinds)
	}
	return f.takeFlags.complete()
}

func (f *acquireFlags) run(ctx context.Context, std cli.Stdio, name string) error {
	cli.SurviveSIGPIPE()
	if err := f.complete(); err != nil {
		return err
	}
	cfg, err := f.MappedConfig(std.Say)
	if err != nil {
		return err
	}
	if err := f.completeConfig(&cfg); err != nil {
		return err
	}
	signals := make(chan os.Signal, 16)
	r := &taker{takeFlags: &f.takeFlags, std: std, signals: signals, instead: "the ticket was handed out"}
	if r.name, err = f.LockName(cfg, name, f.kindName); err != nil {
		return err
	}
	supervise.Notify(signals)
	defer signal.Stop(signals)
	// Without the lease so far: if this process is killed before it detaches, the lock ends soon.
	client, hold, err := r.acquire(ctx, cfg)
	if err != nil {
		return err
	}
	// A signal does not end this request: only with its answer can the lock be freed at once.
	bounded, cancel := context.WithTimeout(ctx, releaseBound)
	defer cancel()
	out := issued{Kind: f.kindName, Lease: locks.Millis(f.lease), Token: hold.Token()}
	if out.Ticket, err = hold.Detach(bounded, f.lease); err != nil {
		_ = r.release(client, hold) // it can have ended already
		return cli.Exit(cli.ExitUnavailable, err)
	}
	defer client.Close()
	t, err := ticket.Parse(out.Ticket)
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	out.Name = t.Key
	if err := r.unlessSignalled(ctx, func() error { return f.print(r, out) }); err != nil {
		return r.takeBack(client, out, err)
	}
	return nil
}

func (f *acquireFlags) print(r *taker, out issued) error {
	if f.asJSON {
		return cli.PrintJSONLine(r.std.Out, out)
	}
	if out.Token != 0 {
		r.report(fmt.Sprintf("the token is %d", out.Token))
	}
	_, err := fmt.Fprintln(r.std.Out, out.Ticket)
	return err
}

// takeBack frees the lock of a ticket that nobody has got, and adds to the reason how that went.
func (r *taker) takeBack(client *redlatch.Client, out issued, why error) error {
	ctx, cancel := context.WithTimeout(context.Background(), releaseBound)
	defer cancel()
	err := target.LockerOf(client, out.Kind, r.name).Release(ctx, out.Ticket)
	if err == nil || errors.Is(err, redlatch.ErrTicketSpent) {
		return fmt.Errorf("%w; the %s was released", why, r.wanted())
	}
	return fmt.Errorf("%w; the %s can stay for %s, because its release failed: %w; try again: %s", why, r.wanted(),
		locks.Short(out.Lease), cli.Cause(err), locks.Command("release", r.typedFlags, out.Ticket))
}
