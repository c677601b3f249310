package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

func newInspect(std stdio) *cobra.Command {
	var v oneLock
	cmd := &cobra.Command{
		Use:        "inspect NAME",
		SuggestFor: []string{"show", "status", "info", "get", "who"},
		Short:      "Say who holds a lock, who waits, and what to do",
		Long: `inspect says who holds the lock, for how long it is valid, who waits, and what
that means. It changes nothing. NAME is the name in Redis, after the name mapper.
With --map, NAME is a key of that map. For an expirable semaphore, it lists the
permits that are held, and says how to free one.

The exit code is 0 if somebody holds the lock, waits in the queue of a fair lock,
or holds a permit of an expirable semaphore. Otherwise it is 1, also for a latch
and for any other semaphore: Redis knows no holder of those. With --json,
"counter" and "listening" say whether somebody waits for them.`,
		Example: "  redlatch inspect order:1001\n  redlatch inspect --json order:1001 | jq '.holders[].client'\n" +
			"  redlatch inspect --map carts --codec kryo5 --key-type long 1001\n" +
			"  redlatch inspect $'name\\nwith a line break'",
		Args:              oneName,
		ValidArgsFunction: v.completeName,
		RunE:              func(cmd *cobra.Command, args []string) error { return inspect(cmd.Context(), std, &v, args[0]) },
	}
	v.register(cmd, "print a JSON object")
	return cmd
}

// oneName is cobra.ExactArgs(1) with a better error.
func oneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usagef("%s needs the name of one lock, not %s; see %s --help", cmd.CommandPath(), printable.Count(len(args), "argument"), cmd.CommandPath())
	}
	return nil
}

func inspect(ctx context.Context, std stdio, v *oneLock, name string) error {
	servers, name, err := v.openAt(ctx, std, name)
	if err != nil {
		return err
	}
	defer servers.Close()
	d, err := servers.Inspect(ctx, name)
	if err != nil {
		return exit(exitUnavailable, err)
	}
	d.Hints = slices.Insert(d.Hints, 0, v.mappedHints(servers, &d)...)
	if v.asJSON {
		err = printJSON(std.out, d)
	} else {
		err = printDetails(std.out, &d)
	}
	if err == nil && !d.Exists() {
		return &exitError{code: exitFailed} // the output says so
	}
	return err
}

func printDetails(out io.Writer, d *locks.Details) error {
	if _, err := fmt.Fprintln(out, printable.Text(d.Name)); err != nil {
		return exit(exitUnavailable, err)
	}
	if err := table(out, detailRows(d)); err != nil {
		return err
	}
	for _, line := range hintLines(d.Hints, widthOf(out)) {
		fmt.Fprintln(out, line)
	}
	return nil
}

// commandIndent stands before a command that the tool proposes.
const commandIndent = "    "

// hintLines are the hints for a terminal of that width; 0 is no limit. A command stays on one line,
// so that it can be copied.
func hintLines(hints []locks.Hint, width int) (lines []string) {
	for _, h := range hints {
		lines = append(lines, strings.Split(wrapped("* "+printable.Line(h.Text), width), "\n")...)
		if h.Command != "" {
			lines = append(lines, "  "+h.Purpose+":", commandIndent+h.Command)
		}
	}
	return lines
}

// details are the rows of a table: what a row is about, and then the facts.
type details struct {
	rows [][]string
	last string
}

func (t *details) add(what string, facts ...string) {
	shown := what
	if what == t.last {
		shown = "" // as above
	}
	t.last = what
	t.rows = append(t.rows, append([]string{"  " + shown}, facts...))
}

// addOwner adds an owner, and below it a line of facts about it.
func (t *details) addOwner(what, owner string, c *locks.Client, facts string) {
	if c != nil {
		facts += ", " + clientText(c)
	}
	t.add(what, owner)
	t.rows = append(t.rows, []string{"", "  " + facts})
}

func (t *details) addMore(what string, n int) {
	if n > 0 {
		t.add(what, fmt.Sprintf("and %d more", n))
	}
}

// detailRows describes a lock.
func detailRows(d *locks.Details) [][]string {
	var t details
	if d.StringLock != "" {
		t.add("kind", "string lock of "+d.StringLock)
	} else {
		t.add("kind", string(d.Kind))
	}
	if d.Counter != nil {
		t.add("count", counterText(d.Lock))
	}
	for _, p := range d.Permits {
		t.add("permit", p.ID+"  "+permitText(p))
	}
	if d.Counter != nil {
		t.addMore("permit", int(d.Counter.Held)-len(d.Permits))
	}
	t.addOwners(d)
	for i, p := range d.Line {
		t.add("in line "+strconv.Itoa(i+1), placeText(p))
	}
	if d.Token != 0 {
		t.add("token", strconv.FormatInt(d.Token, 10))
	}
	server := d.Server
	if d.Slot != nil {
		server += fmt.Sprintf(", slot %d", *d.Slot)
	}
	t.add("server", server)
	for _, k := range d.Keys {
		t.add("key", printable.Text(k.Name), k.Type, "ttl "+ttlOf(k.TTL))
	}
	for _, c := range d.Channels {
		t.add("channel", printable.Text(c.Name), printable.Count(c.Subscribers, "subscriber"))
	}
	return t.rows
}

// addOwners adds who holds the lock, and who is in its queue.
func (t *details) addOwners(d *locks.Details) {
	for _, h := range d.GoneFirst() {
		what := printable.Count(h.Count, "hold")
		if d.Kind == locks.Grouped {
			what = printable.Count(h.Count, "value")
		}
		if h.Writer {
			what += " to write"
		}
		if h.Ticket {
			what += ", by a ticket"
		}
		if h.Gone {
			what += ", not connected"
		}
		t.addOwner("holder", h.Owner, h.Client, what)
		if h.Note != "" {
			t.add("holder", noteText("  ", h.Note))
		}
	}
	t.addMore("holder", d.Owners-len(d.Holders))
	if d.TTL != 0 {
		t.add("ttl", ttlOf(d.TTL))
	}
	for i, w := range d.Queue {
		state := "does not listen"
		switch {
		case w.Listening:
			state = "listens"
		case d.ExpectsHandOff(w):
			state = "waits for a hand-off"
		}
		t.addOwner("waiter "+strconv.Itoa(i+1), w.Owner, w.Client, state+", "+locks.Short(w.Left)+" left")
	}
	t.addMore("waiter", d.Queued-len(d.Queue))
}

// placeText says who waits, for what, and for how long so far.
func placeText(p locks.Place) string {
	who, what := waiterName(p), "the lock"
	if p.Client != nil {
		who = clientText(p.Client)
	}
	switch {
	case p.ClientID == "" && p.Others > 0:
		return fmt.Sprintf("%s (%s), for %s", who, printable.Count(p.Others, "client"), locks.Short(p.Waited))
	case p.ClientID == "":
		return who + ", for " + locks.Short(p.Waited)
	case p.Permits > 0:
		what = printable.Count(p.Permits, "permit")
	case p.Kind == "read", p.Kind == "write":
		what = "to " + p.Kind
	}
	return fmt.Sprintf("%s wants %s, for %s", who, what, locks.Short(p.Waited))
}

// waiterName is the shortest text that says who has a place.
func waiterName(p locks.Place) string {
	switch {
	case p.Client != nil:
		return printable.Text(p.Client.Label)
	case p.ClientID == "":
		return "Java or older clients"
	default:
		return printable.Text(p.ClientID)
	}
}

func clientText(c *locks.Client) string {
	return printable.Text(c.Label) + " at " + c.Address
}
