package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

type unlockFlags struct {
	oneLock
	force  bool
	permit string // its id
}

func newUnlock(std stdio) *cobra.Command {
	var f unlockFlags
	cmd := &cobra.Command{
		Use:        "unlock NAME",
		SuggestFor: []string{"free", "delete", "del", "rm"},
		Short:      "Free a lock, no matter who holds it",
		Long: `unlock frees the lock and wakes its waiters. It asks before, unless --force is
given. It does not stop the holder: a Redlatch client notices the loss at its
next renewal, up to 10 seconds later, and Redisson does not tell its caller. So
two owners can be at work. Stop the holder first, if you can.

With --permit, it frees one permit of the semaphore NAME in the same way.
"redlatch inspect NAME" lists the ids, of Go and of any release of Redisson.

The exit code is 0 if the lock was freed, and 1 if nobody held it, if it got
another holder meanwhile, or if the answer was no.`,
		Example: "  redlatch unlock order:1001\n  redlatch unlock --force --json order:1001\n" +
			"  redlatch unlock --permit 5f0c1b7e9a3d4c68b2e7d90a41c6f853 exports",
		Args:              oneName,
		ValidArgsFunction: f.completeName,
		RunE:              func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), std, args[0]) },
	}
	f.register(cmd, "print a JSON object")
	cmd.Flags().BoolVarP(&f.force, "force", "f", false, "do not ask")
	cmd.Flags().StringVar(&f.permit, "permit", "", "free the permit with this `id` of the semaphore NAME, instead of a lock")
	return cmd
}

func (f *unlockFlags) run(ctx context.Context, std stdio, name string) error {
	if f.flags.Changed("permit") && !locks.IsPermitID(f.permit) {
		return usagef("--permit is %q; an id has 32 hexadecimal digits, as redlatch inspect lists them", f.permit)
	}
	if !f.force && (f.asJSON || !canAnswer(std.in)) {
		return usagef("unlock asks before it frees a lock, which needs a terminal and no --json; to free it without a question, add --force")
	}
	servers, name, err := f.openAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	d, err := servers.Inspect(ctx, name)
	switch {
	case err != nil:
		return exit(exitUnavailable, err)
	case f.permit != "":
		return f.freePermit(ctx, std, servers, &d)
	case d.Kind == locks.NoLock:
		return exit(exitFailed, fmt.Errorf("the key %s is no lock; nothing was changed", printable.Text(name)))
	case d.Counter != nil:
		return noLock(servers, &d)
	case len(d.Holders) > 0 && !f.force:
		if err := confirm(std, &d); err != nil {
			return err
		}
	}
	return f.freeLock(ctx, std, servers, name, &d)
}

func (f *unlockFlags) freeLock(ctx context.Context, std stdio, servers *locks.Servers, name string, d *locks.Details) error {
	done, err := free.Lock(ctx, servers, d)
	if errors.Is(err, free.ErrChanged) {
		return exit(exitFailed, err)
	}
	if err != nil {
		return exit(exitUnavailable, err)
	}
	sayUnnotified(std, done)
	text := "nobody held " + printable.Text(name)
	if done.Freed {
		text = fmt.Sprintf("freed %s, which was held by %s", printable.Text(name), holdersOf(d))
	}
	return f.report(std.out, unlocked{Name: name, Freed: done.Freed, Holders: d.Holders, Hints: append(done.Hints, f.mappedHints(servers, d)...)}, text)
}

func sayUnnotified(std stdio, done free.Result) {
	if done.Unnotified != "" {
		std.say("the server refused to wake the waiters, so they notice it later: " + done.Unnotified)
	}
}

// unlocked is what unlock prints with --json.
type unlocked struct {
	Name    string         `json:"name"`
	Freed   bool           `json:"freed"`
	Holders []locks.Holder `json:"holders"` // before
	Permit  string         `json:"permit,omitempty"`
	Hints   []locks.Hint   `json:"hints,omitempty"`
}

// report says what was done: as JSON, or in a text with the hints.
func (f *unlockFlags) report(out io.Writer, done unlocked, text string) (err error) {
	if f.asJSON {
		err = printLine(out, done)
	} else {
		_, err = fmt.Fprintln(out, strings.Join(append([]string{text}, hintLines(done.Hints, widthOf(out))...), "\n"))
	}
	if err == nil && !done.Freed {
		return &exitError{code: exitFailed}
	}
	return exit(exitUnavailable, err)
}

// holdersOf lists the holders of a lock in one line.
func holdersOf(d *locks.Details) string {
	var list []string
	for _, h := range d.Holders {
		text := h.Owner
		if h.Client != nil {
			text += " (" + clientText(h.Client) + ")"
		}
		if h.Ticket {
			text += " (a ticket)"
		}
		list = append(list, text+noteText(", ", h.Note))
	}
	const few = 3
	if more := d.Owners - few; len(list) > few {
		list = append(list[:few], fmt.Sprintf("%d more", more))
	}
	return strings.Join(list, ", ")
}

// confirm asks whether to free a lock.
func confirm(std stdio, d *locks.Details) error {
	fmt.Fprintf(std.err, "%s is held by %s.\n", printable.Text(d.Name), holdersOf(d))
	for _, hint := range d.Hints {
		said := []locks.Hint{{Text: hint.Text}} // without the command, which can be this one
		fmt.Fprintln(std.err, strings.Join(hintLines(said, widthOf(std.err)), "\n"))
	}
	return agrees(std)
}

// agrees asks the question, and returns an error unless the answer is yes.
func agrees(std stdio) error {
	fmt.Fprint(std.err, "Free it? The holder is not stopped. [y/N] ")
	answer, _ := bufio.NewReader(std.in).ReadString('\n') // no answer is no
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return exit(exitFailed, errors.New("nothing was changed"))
	}
	return nil
}

func newFair(std stdio) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fair",
		Short: "Repair the queue of a fair lock",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newFairDrop(std))
	return cmd
}

func newFairDrop(std stdio) *cobra.Command {
	var v view
	cmd := &cobra.Command{
		Use:   "drop NAME OWNER",
		Short: "Remove a waiter from the queue of a fair lock",
		Long: `drop removes a waiter from the queue of the fair lock NAME. If the lock is free,
it wakes the next one. Use it for a waiter that was killed: the others would
wait for it for up to 5 minutes. "redlatch inspect NAME" shows the queue. A
waiter that is alive after all joins the queue again, at its end.

The exit code is 0 if the waiter was removed, and 1 if it was not in the queue.`,
		Example: "  redlatch fair drop order:1001 8743c9c0-0795-4907-87fd-6c719a6b4586:47",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("%s needs the name of a lock and an owner; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			return nil
		},
		ValidArgsFunction: v.completeName,
		RunE:              func(cmd *cobra.Command, args []string) error { return drop(cmd.Context(), std, &v, args[0], args[1]) },
	}
	v.register(cmd, "print a JSON object")
	return cmd
}

func drop(ctx context.Context, std stdio, v *view, name, owner string) error {
	servers, err := v.open(ctx, std)
	if err != nil {
		return err
	}
	defer servers.Close()
	dropped, err := free.DropWaiter(ctx, servers, name, owner)
	if err != nil {
		return exit(exitUnavailable, err)
	}
	what := "removed %s from the queue of %s\n"
	if !dropped {
		what = "%s is not in the queue of %s\n"
	}
	if v.asJSON {
		err = printLine(std.out, struct {
			Name    string `json:"name"`
			Owner   string `json:"owner"`
			Dropped bool   `json:"dropped"`
		}{name, owner, dropped})
	} else {
		_, err = fmt.Fprintf(std.out, what, printable.Text(owner), printable.Text(name))
	}
	if err == nil && !dropped {
		return &exitError{code: exitFailed}
	}
	return exit(exitUnavailable, err)
}
