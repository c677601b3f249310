package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
)

type unlockFlags struct {
	target.OneLock
	force  bool
	permit string // the id of the permit to free
}

func newUnlock(std cli.Stdio) *cobra.Command {
	var f unlockFlags
	cmd := &cobra.Command{
		Use:        "unlock NAME",
		SuggestFor: []string{"free", "delete", "del", "rm"},
		Short:      "Free a lock, no matter who holds it",
		Long: `unlock frees the lock and wakes its waiters. It asks for confirmation unless
--force is given. It does not stop the holder: a Redlatch client usually notices
the loss within 11 seconds, and Redisson never tells its caller. Two owners may
therefore be working at once, so stop the holder first if you can.

With --permit, it frees one permit of the semaphore NAME in the same way.
"redlatch inspect NAME" lists the permit IDs, from Go and any Redisson release.

The exit code is 0 if the lock was freed, and 1 if nobody held it, if its holder
changed in the meantime, or if you answered no.`,
		Example: "  redlatch unlock order:1001\n  redlatch unlock --force --json order:1001\n" +
			"  redlatch unlock --permit 5f0c1b7e9a3d4c68b2e7d90a41c6f853 exports",
		Args:              cli.OneName,
		ValidArgsFunction: f.CompleteName,
		RunE:              func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, args[0]) },
	}
	f.Register(cmd, "print a JSON object")
	cmd.Flags().BoolVarP(&f.force, "force", "f", false, "do not ask for confirmation")
	cmd.Flags().StringVar(&f.permit, "permit", "", "free the permit with this `id` in the semaphore NAME, instead of a lock")
	return cmd
}

func (f *unlockFlags) run(ctx context.Context, std cli.Stdio, name string) error {
	if f.Changed("permit") && !locks.IsPermitID(f.permit) {
		return cli.Usagef("--permit is %s; must be an ID of 32 hexadecimal digits, as listed by redlatch inspect", printable.Argument(f.permit))
	}
	if !f.force && (f.AsJSON || !cli.CanAnswer(std.In)) {
		return cli.Usagef("unlock cannot ask for confirmation without a terminal or with --json; to free the lock without confirmation, add --force")
	}
	servers, name, err := f.OpenAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	d, err := servers.Inspect(ctx, name)
	switch {
	case err != nil:
		return cli.Exit(cli.ExitUnavailable, err)
	case f.permit != "":
		return f.freePermit(ctx, std, servers, &d)
	case d.Kind == locks.NoLock:
		return cli.Exit(cli.ExitFailed, fmt.Errorf("the key %s is not a lock; nothing was changed", printable.Text(name)))
	case d.Counter != nil:
		return noLock(servers, &d)
	case len(d.Holders) > 0 && !f.force:
		if err := confirm(std, &d); err != nil {
			return err
		}
	}
	return f.freeLock(ctx, std, servers, name, &d)
}

func (f *unlockFlags) freeLock(ctx context.Context, std cli.Stdio, servers *locks.Servers, name string, d *locks.Details) error {
	done, err := free.Lock(ctx, servers, d)
	if errors.Is(err, free.ErrChanged) {
		return cli.Exit(cli.ExitFailed, err)
	}
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	sayUnnotified(std, done)
	text := "nobody held " + printable.Text(name)
	if done.Freed {
		text = fmt.Sprintf("freed %s, which was held by %s", printable.Text(name), holdersOf(d))
	}
	return f.report(std.Out, unlocked{
		Name: name, Freed: done.Freed, Owners: d.Owners, Partial: d.Partial, Holders: d.Holders, Hints: append(done.Hints, f.MappedHints(servers, d)...),
	}, text)
}

// freePermit frees the permit of --permit.
func (f *unlockFlags) freePermit(ctx context.Context, std cli.Stdio, servers *locks.Servers, d *locks.Details) error {
	name := printable.Text(d.Name)
	var p locks.Permit
	var done free.Result
	var held bool
	var err error
	switch {
	case len(d.Holders) > 0 || d.Queued > 0:
		return cli.Exit(cli.ExitFailed, fmt.Errorf("the key %s is a lock and has no permits; nothing was changed", name))
	case d.Kind == locks.Permits:
		p, held, err = servers.Permit(ctx, d, f.permit)
	}
	if held && !f.force {
		fmt.Fprintf(std.Err, "The permit %s of %s is held: %s.\n", p.ID, name, render.Permit(p))
		if err := agrees(std); err != nil {
			return err
		}
	}
	if held {
		done, err = free.Permit(ctx, servers, d.Name, p)
	}
	if err != nil {
		return cli.Exit(cli.ExitUnavailable, err)
	}
	sayUnnotified(std, done)
	done.Hints = f.MappedHints(servers, d)
	what := "freed the permit %s of %s"
	if !done.Freed {
		what = "nobody held the permit %s of %s"
	}
	return f.report(std.Out, unlocked{Name: d.Name, Freed: done.Freed, Holders: d.Holders, Hints: done.Hints, Permit: f.permit},
		fmt.Sprintf(what, f.permit, name))
}

// noLock returns the error for an attempt to unlock a semaphore or a latch.
func noLock(servers *locks.Servers, d *locks.Details) error {
	text := fmt.Sprintf("the key %s is %s, not a lock; nothing was changed", printable.Text(d.Name), d.Kind.Noun())
	if len(d.Permits) > 0 {
		text += "; to free one permit, add --permit with an ID from: " + servers.Command("inspect", d.Name)
	}
	return cli.Exit(cli.ExitFailed, errors.New(text))
}

// confirm shows the lock's holders, and asks the user whether to free the lock. It returns an error
// unless the user agrees.
func confirm(std cli.Stdio, d *locks.Details) error {
	fmt.Fprintf(std.Err, "%s is held by %s.\n", printable.Text(d.Name), holdersOf(d))
	for _, hint := range d.Hints {
		said := []locks.Hint{{Text: hint.Text}} // omit the proposed command, which may be this unlock
		fmt.Fprintln(std.Err, strings.Join(render.HintLines(said, cli.TerminalWidth(std.Err)), "\n"))
	}
	return agrees(std)
}

// agrees asks the user whether to free the lock or permit, and returns an error unless the answer
// is yes.
func agrees(std cli.Stdio) error {
	fmt.Fprint(std.Err, "Free it? This does not stop the holder. [y/N] ")
	answer, _ := bufio.NewReader(std.In).ReadString('\n') // EOF counts as "no"
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return cli.Exit(cli.ExitFailed, errors.New("nothing was changed"))
	}
	return nil
}

// unlocked is the output of "redlatch unlock --json".
type unlocked struct {
	Name    string         `json:"name"`
	Freed   bool           `json:"freed"`
	Holders []locks.Holder `json:"holders"`           // the holders before the unlock, cut off at about 100
	Owners  int            `json:"owners,omitempty"`  // their number
	Partial bool           `json:"partial,omitempty"` // Owners and the holders' counts are lower bounds
	Permit  string         `json:"permit,omitempty"`
	Hints   []locks.Hint   `json:"hints,omitempty"`
}

// report prints the result of the unlock, as JSON or as text with hints. It returns an error with
// ExitFailed if nothing was freed.
func (f *unlockFlags) report(out io.Writer, done unlocked, text string) (err error) {
	if f.AsJSON {
		err = cli.PrintJSONLine(out, done)
	} else {
		_, err = fmt.Fprintln(out, strings.Join(append([]string{text}, render.HintLines(done.Hints, cli.TerminalWidth(out))...), "\n"))
	}
	if err == nil && !done.Freed {
		return &cli.ExitError{Code: cli.ExitFailed}
	}
	return cli.Exit(cli.ExitUnavailable, err)
}

func sayUnnotified(std cli.Stdio, done free.Result) {
	if done.Unnotified != "" {
		std.Say("the server refused to wake the waiters, so they will notice the release later: " + done.Unnotified)
	}
}

// holdersOf lists the holders of a lock in one line.
func holdersOf(d *locks.Details) string {
	var list []string
	for _, h := range d.GoneFirst() {
		text := h.Owner
		if h.Client != nil {
			text += " (" + render.Client(h.Client) + ")"
		}
		if h.Ticket {
			text += " (a ticket)"
		}
		list = append(list, text+render.Record(", ", h.Record)+render.Note(", ", h.Note))
	}
	const few = 3
	list = list[:min(len(list), few)]
	if more := render.More(d.Owners-len(list), d.Partial); more != "" {
		list = append(list, more)
	}
	return strings.Join(list, ", ")
}
