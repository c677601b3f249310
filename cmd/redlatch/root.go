package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// stdio is where a command reads and writes. The command of "run" inherits those that are files.
type stdio struct {
	in       io.Reader
	out, err io.Writer
	alone    bool // the process does nothing but this command line, unlike that of a test
}

// ownStdio is that of this process.
func ownStdio() stdio { return stdio{in: os.Stdin, out: os.Stdout, err: os.Stderr, alone: true} }

// say writes one line to stderr.
func (s stdio) say(text string) { fmt.Fprintln(s.err, printable.Line("redlatch: "+text)) }

// terminal returns the file behind a writer if it is a terminal.
func terminal(w io.Writer) (*os.File, bool) {
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// widthOf is that of a terminal, and 0 if there is none.
func widthOf(w io.Writer) int {
	f, interactive := terminal(w)
	if !interactive {
		return 0
	}
	width, _, _ := term.GetSize(int(f.Fd()))
	return width
}

// canAnswer says whether somebody can answer questions.
func canAnswer(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// execute runs one command line and returns the exit code. Tests call it instead of starting a
// process.
func execute(ctx context.Context, args []string, std stdio) int {
	root := newRoot(std)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if wantsNotes(cmd, args) {
		err = asNote(std, "", err)
	}
	if err != nil {
		if text := message(err); text != "" {
			fmt.Fprintln(std.err, text)
		}
	}
	return codeOf(err)
}

func newRoot(std stdio) *cobra.Command {
	root := &cobra.Command{
		Use:   "redlatch",
		Short: "Distributed locks on Redis, shared with Redisson",
		Long: `redlatch says who holds a lock and who waits, frees locks, and runs commands
under a lock. Its locks are those of Java services with Redisson.

All commands find the servers by the same flags. Without them, all but demo use
$` + envConfig + ` (the redisson.yaml of a Java service), or $` + envRedis + ` and
$` + envPassword + `.

` + exitCodesHelp,
		Example: "  export " + envRedis + "=redis://cache:6379\n  redlatch ls\n  redlatch inspect order:1001\n" +
			"  source <(redlatch completion bash)",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noCommand,
		RunE:          runRoot,
	}
	root.Flags().Bool("version", false, "say what this program was built from")
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		var unknown *pflag.NotExistError
		if errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "" && strings.Contains(cmd.Use, "NAME") {
			err = fmt.Errorf(`%w; put "--" before a name that begins with a dash, and all flags before that`, err)
		}
		return usagef("%w; see %s --help", err, cmd.CommandPath())
	})
	root.AddCommand(newLs(std), newInspect(std), newTop(std), newWatch(std), newUnlock(std), newFair(std), newDoctor(std), newRun(std),
		newAcquire(std), newExtend(std), newRelease(std), newDemo(std), newScripts(std), newVersion(std))
	root.AddCommand(&cobra.Command{Use: "json", Short: "The fields that the commands print with --json", Long: jsonHelp})
	return root
}

// noCommand explains a word that is no command. Mostly it is one of another tool, or a lock.
func noCommand(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if similar := root.SuggestionsFor(args[0]); len(similar) > 0 {
		return usagef("there is no command %q; did you mean %q?", args[0], "redlatch "+similar[0])
	}
	return usagef("there is no command %q; if it is a lock: %s", args[0], locks.Command("inspect", "", args[0]))
}

// completes lets the shell complete the values of a flag.
func completes(cmd *cobra.Command, flag string, values ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // there is no such flag
	}
}

// noArgs is cobra.NoArgs with a better error.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("%s takes no arguments, but got %q; see %s --help", cmd.CommandPath(), args[0], cmd.CommandPath())
	}
	return nil
}
