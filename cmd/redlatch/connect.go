package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/tlsverify"
)

// Environment variables that replace flags.
const (
	envRedis    = "REDLATCH_REDIS"
	envPassword = "REDLATCH_PASSWORD"
	envConfig   = "REDLATCH_CONFIG"
)

const (
	defaultRedis = "redis://127.0.0.1:6379"
	// defaultSentinel is the default with --sentinel.
	defaultSentinel = "redis://127.0.0.1:26379"
	serverUsage     = "`URL` of the server (default $" + envRedis + ", else " + defaultRedis + ")"
)

// connection has the flags for the servers and the log-in. No flag takes a password, because
// everybody on the machine can read a command line.
type connection struct {
	redis                            []string // each element has one or more addresses, separated by commas
	cluster, primary                 bool
	sentinel                         string // the name of the master
	database                         int
	username, passwordFile, ca, file string
	cert, key                        string   // of the client
	serverName                       string   // in the servers' certificate
	insecure                         bool     // any certificate is accepted
	profiles                         []string // of Spring
	java                             javaFlags
	names                            nameFlags
	flags                            *pflag.FlagSet
	guessed                          bool // nobody has named a server
}

// topologyFlags can't be combined with --config, which replaces them.
var topologyFlags = []string{"redis", "cluster", "sentinel", "database"}

func (c *connection) register(cmd *cobra.Command, redisUsage string) {
	flags := cmd.Flags()
	c.flags = flags
	flags.StringArrayVar(&c.redis, "redis", nil, redisUsage+"; for --cluster or --sentinel several, separated by commas")
	flags.BoolVar(&c.cluster, "cluster", false, "the servers are a cluster; --redis needs only some of its nodes")
	flags.StringVar(&c.sentinel, "sentinel", "", "use the master with this `name`; --redis has the addresses of the sentinels")
	flags.BoolVar(&c.primary, "primary", false, "the one address of --redis or --config leads to a master with replicas, as a primary endpoint does; locks wait for the replicas")
	flags.IntVar(&c.database, "database", 0, "`number` of the database, if it is not in --redis")
	flags.StringVar(&c.username, "username", "", "user `name`; needs a password")
	flags.StringVar(&c.passwordFile, "password-file", "", "`file` with the password (default $"+envPassword+")")
	flags.StringVar(&c.ca, "tls-ca", "", "PEM `file` with the certificate authorities for rediss:// (default: the system's)")
	flags.StringVar(&c.cert, "tls-cert", "", "PEM `file` with the client's certificate, for servers that demand one")
	flags.StringVar(&c.key, "tls-key", "", "PEM `file` with the key of --tls-cert")
	flags.StringVar(&c.serverName, "tls-server-name", "", "the `name` in the server's certificate, if it is not the one in the address")
	flags.BoolVar(&c.insecure, "tls-insecure", false, "accept any certificate of the server, and warn; prefer --tls-ca")
	flags.StringVar(&c.file, "config", "", "the redisson.yaml, application.yml or application.properties `file` of a Java service, for every topology; replaces --redis, --cluster, --sentinel and --database (default $"+envConfig+", not for demo)")
	flags.Var((*commaList)(&c.profiles), "profile", "the active `profiles` of Spring for --config, separated by commas (default $SPRING_PROFILES_ACTIVE, else those of the file)")
	c.java.register(flags)
	cmd.MarkFlagsMutuallyExclusive("cluster", "sentinel")
	cmd.MarkFlagsMutuallyExclusive("tls-insecure", "tls-ca")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	for _, name := range topologyFlags {
		cmd.MarkFlagsMutuallyExclusive("config", name)
	}
}

var queryPassword = regexp.MustCompile(`([?&])password=[^&]*`)

// withoutPassword hides the password of an address, also of one that is no URL.
func withoutPassword(address string) string {
	address = queryPassword.ReplaceAllString(address, "${1}"+hiddenInQuery)
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	scheme, logIn, isURL := strings.Cut(address[:at], "://")
	user, _, both := strings.Cut(logIn, ":")
	switch {
	case !isURL:
		return ":xxxxx" + address[at:]
	case !both && strings.Contains(address[at:], hiddenInQuery): // so the word is the user
		return address
	case !both: // a single word can be a password
		user = ""
	}
	return scheme + "://" + user + ":xxxxx" + address[at:]
}

// named says whether the flags name a server.
func (c *connection) named() bool { return len(c.redis) > 0 || c.file != "" }

// locate sets the default addresses if no flag names a server.
func (c *connection) locate(getenv func(string) string) {
	switch bare := !c.cluster && c.sentinel == "" && c.database == 0 && c.username == "" && c.passwordFile == ""; {
	case c.named():
	case bare && getenv(envConfig) != "":
		c.file = getenv(envConfig)
	case getenv(envRedis) != "":
		c.redis = []string{getenv(envRedis)}
	case c.sentinel != "":
		c.redis, c.guessed = []string{defaultSentinel}, true
	default:
		c.redis, c.guessed = []string{defaultRedis}, true
	}
}

// config makes the configuration from the flags and the environment. warn gets a line for each
// setting of a redisson.yaml that has no effect. Names are those in Redis: see mappedConfig.
func (c *connection) config(warn func(string)) (config.Config, error) {
	return c.configWith(config.Unmapped, warn)
}

// configWith puts a mapper in the place of the file's, unless it is nil.
func (c *connection) configWith(mapper func(string) string, warn func(string)) (config.Config, error) {
	read := c.fromFlags
	if c.file != "" {
		read = func() (config.Config, error) { return c.fromFile(warn) }
	} else if len(c.profiles) > 0 {
		return config.Config{}, usagef("--profile has no effect without --config; add the application.yml of the Java service")
	} else if flag := c.java.given(); flag != "" {
		return config.Config{}, usagef("--%s has no effect without --config; add the application.yml of the Java service", flag)
	}
	cfg, err := read()
	if err != nil {
		return config.Config{}, err
	}
	if c.primary {
		if cfg.Servers = cfg.Servers.AsPrimary(); cfg.Servers.Mode() != config.ModeMasterSlave {
			return config.Config{}, usagef("--primary is for one address that leads to the master; leave it out with a %v topology", cfg.Servers.Mode())
		}
	}
	if mapper != nil {
		cfg.NameMapper = mapper
	}
	if err := c.encrypt(&cfg); err != nil {
		return config.Config{}, err
	}
	c.warnOfTLS(cfg, warn)
	return cfg, c.checked(cfg)
}

// warnOfTLS reports a flag that turns the check of certificates off, or fails to turn it on.
func (c *connection) warnOfTLS(cfg config.Config, warn func(string)) {
	if c.insecure {
		warn("--tls-insecure: the server's certificate is not checked, so others on the network can read the password and forge answers")
	}
	if complete, err := cfg.WithDefaults(); err != nil || c.ca == "" || !tlsverify.Skipped(complete.TLS) {
		return
	}
	cause := "skip_verify or ssl_cert_reqs=none from the address"
	if c.file != "" {
		cause = "sslVerificationMode: NONE or sslEnableEndpointIdentification: false from " + c.file
	}
	warn("--tls-ca has no effect, because the server's certificate is not checked; remove " + cause)
}

func (c *connection) fromFile(warn func(string)) (config.Config, error) {
	advice := c.advice()
	options, err := c.java.options()
	if err != nil {
		return config.Config{}, err
	}
	options.Profiles, options.Advice = c.profiles, advice
	cfg, warned, err := config.LoadFile(c.file, options)
	for _, w := range warned {
		// An unknown mapper is an error where it matters, and of no interest elsewhere.
		if !strings.HasSuffix(w.Text, advice["NameMapper"]) && (!c.java.ownDoubts || !slices.Contains(cfg.Doubts(), w)) {
			warn(fmt.Sprintf("%s: %s", c.file, w))
		}
	}
	if err != nil {
		return config.Config{}, usagef("--config: %w", err)
	}
	cfg.Username = cmp.Or(c.username, cfg.Username)
	needed := c.passwordFile != "" || lacksPassword(cfg, warned)
	if needed || cfg.Username == "default" && cfg.Password == "" { // that user may have none
		if cfg.Password, err = c.password(); err == nil && cfg.Password == "" && needed {
			err = usagef("%s has no password that can be used here; give it by --password-file or $%s", c.file, envPassword)
		}
	}
	return cfg, err
}

// lacksPassword says whether a redisson.yaml has a password that can't be used here: it can be
// encrypted, or come from a Java class. A user without any password is none of these: as in
// Redisson, the servers see the default user.
func lacksPassword(cfg config.Config, warned []config.Warning) bool {
	var fault *config.FieldError
	if _, err := cfg.WithDefaults(); errors.As(err, &fault) && fault.Field == "Username" {
		return true
	}
	return cfg.Password == "" && cfg.Username == "" && slices.ContainsFunc(warned, func(w config.Warning) bool {
		return strings.HasSuffix(w.Key, "password") || strings.HasSuffix(w.Key, "credentialsResolver")
	})
}

func (c *connection) fromFlags() (config.Config, error) {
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
		return config.Config{}, usagef("--redis names %d servers; --primary takes only the address that leads to the master", len(addresses))
	case len(addresses) > 1:
		return config.Config{}, usagef("--redis names %d servers; add --cluster or --sentinel NAME, "+
			"or use --config FILE for other topologies", len(addresses))
	default:
		cfg.Servers = config.Single(addresses[0])
	}
	cfg.Password, err = c.password()
	return cfg, err
}

// addresses splits the values of --redis at the commas. It refuses a comma in a password, because a
// later error could show a part of it. An address that comes twice is one server.
func (c *connection) addresses() ([]string, error) {
	var list []string
	for _, value := range c.redis {
		for i, address := range strings.Split(value, ",") {
			if i > 0 && (strings.Contains(address, "@") || strings.Contains(value, "?")) && !strings.Contains(address, "://") {
				return nil, usagef("--redis has a comma in an address; write %%2C for a comma in a password, " +
					"and a scheme before each address")
			}
			if address = strings.TrimSpace(address); !slices.Contains(list, address) {
				list = append(list, address)
			}
		}
	}
	return list, nil
}

// encrypt adds the certificates of the flags.
func (c *connection) encrypt(cfg *config.Config) error {
	if c.ca == "" && c.cert == "" && c.serverName == "" && !c.insecure {
		return nil
	}
	if cfg.TLS == nil {
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	cfg.TLS.ServerName = cmp.Or(c.serverName, cfg.TLS.ServerName)
	if c.insecure {
		cfg.TLS.InsecureSkipVerify, cfg.TLS.VerifyConnection = true, nil
	}
	if c.cert != "" {
		pair, err := tls.LoadX509KeyPair(c.cert, c.key)
		if err != nil {
			return usagef("--tls-cert and --tls-key can't be used: %w", err)
		}
		cfg.TLS.Certificates = []tls.Certificate{pair}
	}
	if c.ca == "" {
		return nil
	}
	roots, err := c.authorities()
	cfg.TLS.RootCAs = roots
	return err
}

func (c *connection) authorities() (*x509.CertPool, error) {
	pem, err := os.ReadFile(c.ca)
	if err != nil {
		return nil, usagef("--tls-ca can't be read: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, usagef("--tls-ca is %s, which has no certificate in PEM format", c.ca)
	}
	return roots, nil
}

func (c *connection) password() (string, error) {
	if c.passwordFile == "" {
		return os.Getenv(envPassword), nil
	}
	content, err := os.ReadFile(c.passwordFile)
	if err != nil {
		return "", usagef("--password-file can't be read: %w", err)
	}
	password := strings.TrimRight(string(content), "\r\n")
	if password == "" {
		return "", usagef("--password-file is %s, which is empty", c.passwordFile)
	}
	return password, nil
}

// flagOf has the flags for the fields of config.Config.
var flagOf = map[string]string{ //nolint:gosec // names of flags, and no secrets
	"Servers": "--redis", "Username": "--username", "Password": "--password-file or " + envPassword, "TLS": "--tls-ca", "OwnerLabel": "--label",
	"LockWatchdogTimeout": "--watchdog-timeout", "Database": "the database of --redis or --database",
	"SentinelUsername": "the user in --redis", "SentinelPassword": "the password in --redis",
	"TokenIdleAfter": "--token-idle-after", "RestartDelay": "--restart-delay",
}

// checked validates a configuration. Its errors name the flags instead of the fields.
func (c *connection) checked(cfg config.Config) error {
	_, err := cfg.WithDefaults()
	var fault *config.FieldError
	if errors.As(err, &fault) {
		if name := flagOf[fault.Field]; name != "" {
			if fault.Field == "TLS" && c.insecure {
				name = "--tls-insecure"
			}
			allowed := strings.Replace(fault.Allowed, "Username and Password", "--username and --password-file", 1)
			return usagef("%s is %s; allowed is %s", name, fault.Value, allowed)
		}
	}
	return exit(exitUsage, err)
}
