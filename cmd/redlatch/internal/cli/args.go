package cli

import (
	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// NoArgs is cobra.NoArgs with a better error.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return Usagef("%s takes no arguments, but got %s; see %s --help", cmd.CommandPath(), printable.Argument(args[0]), cmd.CommandPath())
	}
	return nil
}

// OneName is cobra.ExactArgs(1) with a better error.
func OneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return Usagef("%s needs one lock name, not %s; see %s --help", cmd.CommandPath(), printable.Count(len(args), "argument"), cmd.CommandPath())
	}
	return nil
}

// CompleteFlag lets the shell complete the values of a flag.
func CompleteFlag(cmd *cobra.Command, flag string, values ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // there is no such flag
	}
}
