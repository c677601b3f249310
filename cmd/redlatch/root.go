package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// execute runs one command line and returns the exit code. Tests call it instead of starting a
// process.
func execute(ctx context.Context, args []string, std cli.Stdio) int {
	// The commands report trouble in their own words, which the log of their clients would repeat.
	slog.SetDefault(slog.New(slog.DiscardHandler))
	root := newRoot(std)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if isRunWithJSON(cmd, args) {
		err = cli.ErrorAsJSON(std, "", err)
	}
	if err != nil {
		if text := cli.Message(err); text != "" {
			fmt.Fprintln(std.Err, text)
		}
	}
	return cli.CodeOf(err)
}

// rootHelp follows the list of commands in "redlatch --help", so that the list fits on the first
// screen.
const rootHelp = `redlatch shows who holds a lock and who is waiting, frees locks, and runs
commands under a lock. It uses the same locks as Java services with Redisson.

Examples:
  export ` + cli.EnvRedis + `=redis://cache:6379
  redlatch ls
  redlatch inspect order:1001
  source <(redlatch completion bash)

` + connect.OrderHelp + `
Every ${NAME} in the file needs a value, even if a flag overrides that setting.

` + cli.ExitCodesHelp

func newRoot(std cli.Stdio) *cobra.Command {
	root := &cobra.Command{
		Use:           "redlatch",
		Short:         "Distributed locks on Redis, shared with Redisson",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noCommand,
		RunE:          runRoot,
	}
	root.Flags().Bool("version", false, "print version and build information")
	root.SetIn(std.In)
	root.SetOut(std.Out)
	root.SetErr(std.Err)
	root.SetFlagErrorFunc(flagError)
	standardHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		standardHelp(cmd, args)
		if cmd == root { // subcommands inherit this function
			fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", rootHelp)
		}
	})
	root.AddCommand(newLs(std), newInspect(std), newTop(std), newWatch(std), newUnlock(std), newFair(std), newDoctor(std), newRun(std),
		newAcquire(std), newExtend(std), newRelease(std), newDemo(std), newScripts(std), newVersion(std))
	root.AddCommand(&cobra.Command{Use: "json", Short: "Fields that the commands print with --json", Long: jsonHelp})
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"}) // it was just added
	for _, shell := range completion.Commands() {
		shell.Args = cli.NoArgs // cobra's own error quotes the argument
	}
	return root
}

// flagError rewords an error of the flag parser, which would quote a password as it was typed.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	var malformed *pflag.InvalidSyntaxError
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		// The rest of the word can be a password, as in mysql's -psecret.
		err = fmt.Errorf("unknown shorthand flag: -%.1s", unknown.GetSpecifiedShortnames())
		if strings.Contains(cmd.Use, "NAME") {
			err = fmt.Errorf(`%w; put "--" before a name that begins with a dash, and all flags before the "--"`, err)
		}
	case errors.As(err, &unknown) && printable.MayHoldPassword(unknown.GetSpecifiedName()):
		err = fmt.Errorf("unknown flag %s", printable.Argument(unknown.GetSpecifiedName()))
	case errors.As(err, &invalid) && printable.MayHoldPassword(invalid.GetValue()):
		err = fmt.Errorf("invalid argument %s for --%s", printable.Argument(invalid.GetValue()), invalid.GetFlag().Name)
	case errors.As(err, &malformed):
		err = fmt.Errorf("bad flag syntax: %s", printable.Argument(malformed.GetSpecifiedFlag()))
	}
	return cli.Usagef("%w; see %s --help", err, cmd.CommandPath())
}

// noCommand rejects an unknown command. It suggests a similar command, or inspect in case the word
// is the name of a lock.
func noCommand(root *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if printable.MayHoldPassword(args[0]) {
		return cli.Usagef("unknown command %s; see redlatch --help", printable.Argument(args[0]))
	}
	if similar := root.SuggestionsFor(args[0]); len(similar) > 0 {
		return cli.Usagef("unknown command %q; did you mean %q?", args[0], "redlatch "+similar[0])
	}
	return cli.Usagef("unknown command %q; if it is the name of a lock, try: %s", args[0], locks.Command("inspect", "", args[0]))
}

// runRoot runs when the user gives no subcommand. It prints the version or the help.
func runRoot(root *cobra.Command, _ []string) error {
	if root.Flag("version").Value.String() == "true" {
		return printVersion(root.OutOrStdout(), thisBuild(), false)
	}
	return root.Help()
}

// isRunWithJSON reports whether the command line is "run" with --json. It checks the raw arguments,
// because cobra stops parsing at the first bad flag.
func isRunWithJSON(cmd *cobra.Command, args []string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return cmd.Name() == "run" && slices.Contains(args, "--json")
}
