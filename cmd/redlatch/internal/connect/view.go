package connect

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/config"
)

// View has the flags of the commands that examine locks without acquiring them, such as ls and
// unlock: the server flags, --json and --askpass.
type View struct {
	Flags
	AsJSON, askpass bool
	OpenedConfig    config.Config // the configuration that Open has used
}

// Register adds the flags to cmd. jsonUsage is the help text of --json.
func (v *View) Register(cmd *cobra.Command, jsonUsage string) {
	v.Flags.Register(cmd, ServerUsage)
	cmd.Flags().BoolVar(&v.AsJSON, "json", false, jsonUsage)
	cmd.Flags().BoolVar(&v.askpass, "askpass", false, "prompt for the password to use in place of xxxxx in --redis; commands that redlatch suggests mask passwords this way")
}

// Open connects to the servers that the flags or the environment name.
func (v *View) Open(ctx context.Context, std cli.Stdio) (*locks.Servers, error) {
	return v.OpenWith(ctx, std, v.Config)
}

// OpenWith is like [View.Open], but gets the configuration from read.
func (v *View) OpenWith(ctx context.Context, std cli.Stdio, read func(warn func(string)) (config.Config, error)) (servers *locks.Servers, err error) {
	typed := v.Locate()
	if v.askpass {
		if err := v.askPassword(std); err != nil {
			return nil, err
		}
	}
	v.OpenedConfig, err = read(std.Say)
	if err != nil {
		return nil, err
	}
	servers, err = locks.Open(ctx, v.OpenedConfig, typed)
	if err != nil && v.origin == fromDefault {
		err = fmt.Errorf("%w; specify another server with --redis, $%s or --config", err, cli.EnvRedis)
	}
	return servers, cli.Exit(cli.ExitUnavailable, err)
}

// CompleteName lets the shell complete the name of a lock.
func (v *View) CompleteName(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	const patience, few = 2 * time.Second, 100
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), patience)
	defer cancel()
	servers, err := v.Open(ctx, cli.Stdio{Err: io.Discard})
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer servers.Close()
	var names []string
	found, _ := servers.Find(ctx, locks.Search{Pattern: locks.Literal(begun) + "*", Limit: few}) // a partial result will do
	for _, l := range found.Locks {
		if printable.Text(l.Name) == l.Name {
			names = append(names, l.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
