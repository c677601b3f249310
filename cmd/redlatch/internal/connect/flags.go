// Package connect turns flags, environment variables and a Java service's file into the
// configuration of a client. A command registers [Flags], and after parsing calls [Flags.Locate]
// and then [Flags.Config]. [View.Open] makes both calls, and connects.
package connect

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
)

// Flags say how to reach the servers and how to log in. No flag takes a password, because everybody
// on the machine can read a command line.
type Flags struct {
	redis                            []string // each element has one or more addresses, separated by commas
	cluster, primary                 bool
	syncedSlavesOff                  bool
	sentinel                         string // the name of the master
	database                         int
	username, passwordFile, ca, file string
	cert, key                        string   // files with the client's certificate and private key
	serverName                       string   // the name expected in the server's certificate
	insecure                         bool     // any certificate is accepted
	profiles                         []string // the active Spring profiles
	java                             javaFlags
	names                            nameFlags
	flags                            *pflag.FlagSet
	origin                           origin // of redis or file
	displacedBy                      string // the flag that has turned $REDLATCH_CONFIG off
}

// topologyFlags can't be combined with --config, which replaces them.
var topologyFlags = []string{"redis", "cluster", "sentinel", "database"}

// Register adds the flags to cmd. redisUsage begins the help text of --redis.
func (c *Flags) Register(cmd *cobra.Command, redisUsage string) {
	flags := cmd.Flags()
	c.flags = flags
	flags.StringArrayVar(&c.redis, "redis", nil, redisUsage+"; with --cluster or --sentinel, a comma-separated list")
	flags.BoolVar(&c.cluster, "cluster", false, "the servers are a cluster; --redis needs only some of its nodes")
	flags.StringVar(&c.sentinel, "sentinel", "", "use the master with this `name`; --redis lists the sentinels' addresses")
	flags.BoolVar(&c.primary, "primary", false, "the single address in --redis or --config points to a master with replicas, such as a primary endpoint; a server that hides them is reported")
	flags.BoolVar(&c.syncedSlavesOff, "synced-slaves-off", false, "do not wait for locks to reach a replica; a lock can then have two owners after a failover")
	flags.IntVar(&c.database, "database", 0, "database `number`, if it is not in --redis; any value other than 0 disables $"+cli.EnvConfig)
	flags.StringVar(&c.username, "username", "", "user `name` (default: from --config); requires a password")
	flags.StringVar(&c.passwordFile, "password-file", "", "`file` containing the password (default: this user's password in --config, else $"+cli.EnvPassword+")")
	flags.StringVar(&c.ca, "tls-ca", "", "PEM `file` with the certificate authorities for rediss:// (default: the system's)")
	flags.StringVar(&c.cert, "tls-cert", "", "PEM `file` with the client certificate, for servers that require one")
	flags.StringVar(&c.key, "tls-key", "", "PEM `file` with the private key for --tls-cert")
	flags.StringVar(&c.serverName, "tls-server-name", "", "the `name` in the server's certificate, if it differs from the address")
	flags.BoolVar(&c.insecure, "tls-insecure", false, "accept any server certificate, with a warning; prefer --tls-ca")
	flags.StringVar(&c.file, "config", "", "a Java service's redisson.yaml, application.yml or application.properties `file`, for any topology; replaces --redis, --cluster, --sentinel and --database (default $"+cli.EnvConfig+", unless one of these flags replaces it; demo ignores the variable)")
	flags.Var((*commaList)(&c.profiles), "profile", "comma-separated active Spring `profiles` for --config (default $SPRING_PROFILES_ACTIVE, else those set in the file)")
	c.java.register(flags)
	cmd.MarkFlagsMutuallyExclusive("cluster", "sentinel")
	cmd.MarkFlagsMutuallyExclusive("tls-insecure", "tls-ca")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	for _, name := range topologyFlags {
		cmd.MarkFlagsMutuallyExclusive("config", name)
	}
}

// Changed reports whether the user set the named flag. It works for every flag of the command, not
// only for the connection flags.
func (c *Flags) Changed(name string) bool { return c.flags.Changed(name) }

// FirstChanged returns the name of the first listed flag that the user set, or "" if the user set
// none.
func (c *Flags) FirstChanged(names []string) string {
	if i := slices.IndexFunc(names, c.Changed); i >= 0 {
		return names[i]
	}
	return ""
}

// Config builds the configuration from the flags and the environment, and calls warn for each
// warning. It turns the name mapper off, so lock names are Redis keys. [Flags.MappedConfig] keeps
// the mapper.
func (c *Flags) Config(warn func(string)) (config.Config, error) {
	return c.configWith(config.Unmapped, warn)
}

// configWith builds the configuration. If mapper is not nil, it replaces the name mapper of
// --config.
func (c *Flags) configWith(mapper func(string) string, warn func(string)) (config.Config, error) {
	c.warnIfDisplaced(warn)
	read := c.fromFlags
	if c.file != "" {
		read = func() (config.Config, error) { return c.fromFile(warn) }
	} else if len(c.profiles) > 0 {
		return config.Config{}, cli.Usagef("--profile has no effect without --config; pass the Java service's application.yml")
	} else if flag := c.java.given(); flag != "" {
		return config.Config{}, cli.Usagef("--%s has no effect without --config; pass the Java service's application.yml", flag)
	}
	cfg, err := read()
	if err != nil {
		return config.Config{}, err
	}
	if c.primary {
		if cfg.Servers = cfg.Servers.AsPrimary(); cfg.Servers.Mode() != config.ModeMasterSlave {
			return config.Config{}, cli.Usagef("--primary is for a single address that points to the master; omit it with a %v topology", cfg.Servers.Mode())
		}
	}
	if c.syncedSlavesOff {
		cfg.CheckLockSyncedSlaves = config.SyncedSlavesOff
	}
	if mapper != nil {
		cfg.NameMapper = mapper
	}
	if err := c.encrypt(&cfg); err != nil {
		return config.Config{}, err
	}
	c.warnOfTLS(cfg, warn)
	if err := c.Validate(cfg); err != nil {
		return config.Config{}, err
	}
	return cfg, c.checkDatabaseZero(cfg)
}

func (c *Flags) fromFlags() (config.Config, error) {
	addresses, err := c.addresses()
	if err != nil {
		return config.Config{}, err
	}
	cfg := config.Config{Username: c.username, Database: c.database}
	switch {
	case c.sentinel != "":
		cfg.Servers = config.Sentinel(c.sentinel, addresses...)
	case c.cluster:
		cfg.Servers = config.Cluster(addresses...)
	case len(addresses) > 1 && c.primary:
		return config.Config{}, cli.Usagef("%s lists %d servers; --primary takes only the address that points to the master", c.source(), len(addresses))
	case len(addresses) > 1:
		return config.Config{}, cli.Usagef("%s lists %d servers; add --cluster or --sentinel NAME, "+
			"or use --config FILE for other topologies", c.source(), len(addresses))
	default:
		cfg.Servers = config.Single(addresses[0])
	}
	cfg.Password, err = c.password()
	return cfg, err
}

// addresses splits the values of --redis at commas, and drops duplicates. It rejects a comma in a
// password, because a later error message could reveal a part of that password.
func (c *Flags) addresses() ([]string, error) {
	var list []string
	for _, value := range c.redis {
		for i, address := range strings.Split(value, ",") {
			if i > 0 && (strings.Contains(address, "@") || strings.Contains(value, "?")) && !strings.Contains(address, "://") {
				return nil, cli.Usagef("%s has a comma in an address; write %%2C for a comma in a password, "+
					"and put a scheme before each address", c.source())
			}
			if strings.Contains(address, "=") && !strings.Contains(address, "://") {
				// The commas separate the options of a connection string, and no servers. Package
				// config refuses such an option, and has the advice.
				return []string{address}, nil
			}
			if address = strings.TrimSpace(address); !slices.Contains(list, address) {
				list = append(list, address)
			}
		}
	}
	return list, nil
}

// flagOf maps a field of config.Config to the flag that sets the field.
var flagOf = map[string]string{ //nolint:gosec // names of flags, and no secrets
	"Servers": "--redis", "Username": "--username", "Password": "--password-file or " + cli.EnvPassword, "TLS": "--tls-ca", "OwnerLabel": "--label",
	"LockWatchdogTimeout": "--watchdog-timeout", "Database": "the database in --redis or --database",
	"SentinelUsername": "the user in --redis", "SentinelPassword": "the password in --redis",
	"TokenIdleAfter": "--token-idle-after", "RestartDelay": "--restart-delay",
}

// Validate validates a configuration. Its errors name the flags instead of the fields.
func (c *Flags) Validate(cfg config.Config) error {
	_, err := cfg.WithDefaults()
	var fault *config.FieldError
	if errors.As(err, &fault) {
		if name := flagOf[fault.Field]; name != "" {
			if fault.Field == "TLS" && c.insecure {
				name = "--tls-insecure"
			}
			if fault.Field == "Username" && c.username == "" {
				name = "the user in --redis"
			}
			return cli.Usagef("%s is %s; %s", strings.Replace(name, "--redis", c.source(), 1), fault.Value, cli.RewordAllowed(fault.Allowed))
		}
	}
	return cli.Exit(cli.ExitUsage, err)
}
