package target

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/connect"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ticket"
)

// KeyFlags turn a name from the user's code into a Redis key, for commands that examine a lock.
type KeyFlags struct {
	MapFlags
	kind string
}

// RegisterKey adds --kind, the map flags and the name flags of c to cmd.
func (t *KeyFlags) RegisterKey(cmd *cobra.Command, c *connect.Flags) {
	t.RegisterMap(cmd)
	c.RegisterNames(cmd)
	cmd.Flags().StringVar(&t.kind, "kind", "plain", "`kind` of lock for --map: plain, fair, read, write, semaphore, latch, or permits (an expirable semaphore)")
	cli.CompleteFlag(cmd, "kind", "plain", "fair", "read", "write", ticket.Permits, "semaphore", "latch")
}

// OpenMapped connects, and returns the Redis key for name after --map and the name mapper.
func (t *KeyFlags) OpenMapped(ctx context.Context, std cli.Stdio, v *connect.View, name string) (servers *locks.Servers, key string, err error) {
	servers, err = v.OpenWith(ctx, std, func(warn func(string)) (config.Config, error) {
		cfg, err := v.MappedConfig(warn)
		if err == nil {
			name, err = t.LockName(cfg, name, t.kind)
		}
		if err == nil {
			key, err = cfg.MapName(name)
		}
		return cfg, cli.Exit(cli.ExitUsage, err)
	})
	return servers, key, err
}

// OneLock has the flags of the commands that look at one lock.
type OneLock struct {
	connect.View
	KeyFlags
}

// Register adds the flags to cmd. jsonUsage is the help text of --json.
func (o *OneLock) Register(cmd *cobra.Command, jsonUsage string) {
	o.View.Register(cmd, jsonUsage)
	o.RegisterKey(cmd, &o.Flags)
}

// OpenAt connects, and returns the key of the lock. Without --map, that is NAME itself.
func (o *OneLock) OpenAt(ctx context.Context, std cli.Stdio, name string) (*locks.Servers, string, error) {
	if o.Changed("map") {
		return o.OpenMapped(ctx, std, &o.View, name)
	}
	if flag := o.FirstChanged(MappingFlags); flag != "" {
		return nil, "", cli.Usagef("--%s needs --map NAME; without it, pass the lock's name in Redis", flag)
	}
	servers, err := o.Open(ctx, std)
	return servers, name, err
}

// MappedText returns a message which says that the name mapper would turn name into key.
func MappedText(name, key string) string {
	return fmt.Sprintf("The name mapper in --config is not applied here. The name %s in your code is %s in Redis.", printable.Text(name), printable.Text(key))
}

// MappedHints returns a hint with the key that the name mapper produces for d.Name, in case the
// user meant that key. It returns nil if d.Name is in use, or is an auxiliary key of another lock.
func (o *OneLock) MappedHints(servers *locks.Servers, d *locks.Details) []locks.Hint {
	key := o.MappedName(d.Name)
	if key == "" || d.Exists() || locks.IsCompanion(d.Name) {
		return nil
	}
	return []locks.Hint{{Text: MappedText(d.Name, key), Purpose: "To inspect that key", Command: servers.Command("inspect", key)}}
}
