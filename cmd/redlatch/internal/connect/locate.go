package connect

import (
	"fmt"
	"os"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
)

const (
	defaultRedis = "redis://127.0.0.1:6379"
	// defaultSentinel is the default address if --sentinel is set.
	defaultSentinel = "redis://127.0.0.1:26379"
	// ServerUsage is the usual help text of --redis.
	ServerUsage = "`URL` of the server (default: the file in $" + cli.EnvConfig + ", else $" + cli.EnvRedis + ", else " + defaultRedis + ")"
)

// OrderHelp says which flag, variable or file wins.
const OrderHelp = `All commands use the same flags to find the servers. The first match wins:
  1. --redis or --config
  2. $` + cli.EnvConfig + `, a Java service's config file, unless --cluster,
     --sentinel or a --database other than 0 is given
  3. $` + cli.EnvRedis + `
  4. ` + defaultRedis + `, or port 26379 with --sentinel
demo ignores 2 to 4.

--username, --codec and --name-prefix override the file. The password comes from
--password-file, then the config file, then $` + cli.EnvPassword + `. If --username
differs from the file's user, the variable takes precedence over the file.
Credentials or a database in the --redis or $` + cli.EnvRedis + ` URL must match these
flags and that password. --database 0 must also match the file.`

// origin says where [Flags.Locate] has found the servers.
type origin int

const (
	fromFlag origin = iota
	fromVariable
	fromDefault
)

// NamesServer reports whether the flags name a server.
func (c *Flags) NamesServer() bool { return len(c.redis) > 0 || c.file != "" }

// Locate takes the servers from the environment or the defaults if no flag names a server. It
// returns the server flags as the user typed them, without these defaults. The tool repeats those
// flags when it proposes a command.
func (c *Flags) Locate() (typed string) {
	typed = c.Typed()
	c.applyDefaults(os.Getenv)
	return typed
}

func (c *Flags) applyDefaults(getenv func(string) string) {
	if c.NamesServer() {
		return
	}
	file, addresses := getenv(cli.EnvConfig), getenv(cli.EnvRedis)
	if file != "" {
		c.displacedBy = c.topologyFlag()
	}
	switch {
	case file != "" && c.displacedBy == "":
		c.file, c.origin = file, fromVariable
	case addresses != "":
		c.redis, c.origin = []string{addresses}, fromVariable
	case c.sentinel != "":
		c.redis, c.origin = []string{defaultSentinel}, fromDefault
	default:
		c.redis, c.origin = []string{defaultRedis}, fromDefault
	}
}

// topologyFlag returns a flag that describes the servers in place of a file, or "". --database 0 is
// no such flag: the help says that the file counts beside it, and the file selects the server.
func (c *Flags) topologyFlag() string {
	switch {
	case c.cluster:
		return "--cluster"
	case c.sentinel != "":
		return "--sentinel"
	case c.database != 0:
		return "--database"
	}
	return ""
}

// source returns the flag or the variable that names the servers, for messages.
func (c *Flags) source() string {
	flag, variable := "--redis", cli.EnvRedis
	if c.file != "" {
		flag, variable = "--config", cli.EnvConfig
	}
	if c.origin == fromVariable {
		return "$" + variable
	}
	return flag
}

// warnIfDisplaced warns if a flag has turned the file of the variable off. The user may not know
// that, and would take another lock than the Java service.
func (c *Flags) warnIfDisplaced(warn func(string)) {
	if c.displacedBy == "" {
		return
	}
	used := c.source()
	if c.origin == fromDefault {
		used = c.redis[0]
	}
	warn(fmt.Sprintf("%s disables $%s, so %s is used; omit the flag to use the file, or specify the servers with --redis",
		c.displacedBy, cli.EnvConfig, used))
}

// checkDatabaseZero refuses --database 0 if the file or the address has another database. Package
// config can't do that, because a Config.Database of 0 also means that the field is not set.
func (c *Flags) checkDatabaseZero(cfg config.Config) error {
	complete, err := cfg.WithDefaults()
	if err == nil && c.Changed("database") && complete.Database != c.database {
		return cli.Usagef("--database is %d, but %s has database %d; omit the flag, or specify a server without that database in --redis",
			c.database, c.source(), complete.Database)
	}
	return cli.Exit(cli.ExitUsage, err)
}
