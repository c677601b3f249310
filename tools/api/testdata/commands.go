package main

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
)

// This file is compiled into the tool. It prints the commands and flags instead of running one.
func init() {
	root := newRoot(cli.Stdio{Out: io.Discard, Err: io.Discard})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	printAPIOf(root)
	os.Exit(0)
}

func printAPIOf(cmd *cobra.Command) {
	path := cmd.CommandPath()
	fmt.Println(path)
	for _, alias := range cmd.Aliases {
		fmt.Println(path, "has the alias", alias)
	}
	for n := range 3 {
		if cmd.Args != nil && cmd.ValidateArgs(slices.Repeat([]string{"a"}, n)) == nil {
			fmt.Println(path, "takes arguments:", n)
		}
	}
	cmd.InheritedFlags() // adds them to Flags
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := f.Name
		line := fmt.Sprintf("%s --%s %s, default %q", path, name, f.Value.Type(), f.DefValue)
		if f.NoOptDefVal != "" && f.Value.Type() != "bool" {
			line += fmt.Sprintf(", without a value %q", f.NoOptDefVal)
		}
		if f.Annotations[cobra.BashCompOneRequiredFlag] != nil {
			line += ", required"
		}
		fmt.Println(line)
		if f.Shorthand != "" {
			fmt.Printf("%s --%s is also -%s\n", path, name, f.Shorthand)
		}
	})
	for _, sub := range cmd.Commands() {
		printAPIOf(sub)
	}
}
