package connect

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
)

// password returns the password of --password-file, or else that of the variable.
func (c *Flags) password() (string, error) {
	if c.passwordFile == "" {
		return os.Getenv(cli.EnvPassword), nil
	}
	content, err := readFile(c.passwordFile)
	if err != nil {
		return "", cli.Usagef("--password-file cannot be read: %w", err)
	}
	password := strings.TrimRight(string(content), "\r\n")
	if password == "" {
		return "", cli.Usagef("--password-file is %s, which is empty", c.passwordFile)
	}
	return password, nil
}

// logIn applies the log-in of the flags and the environment to the configuration from a file.
// warned has the warnings about the file.
func (c *Flags) logIn(cfg config.Config, warned []config.Warning) (config.Config, error) {
	password, err := c.password()
	if err != nil {
		return config.Config{}, err
	}
	if password != "" && c.replacesUser(cfg.Username) && cfg.Servers.Mode() == config.ModeSentinel {
		cfg.SentinelPassword = cmp.Or(cfg.SentinelPassword, cfg.Password) // the sentinels keep Java's password
	}
	if c.username != "" || c.passwordFile != "" {
		cfg.Servers = withoutLogIn(cfg.Servers)
		cfg.Credentials = c.overCredentials(cfg, password)
	}
	cfg.Username, cfg.Password = c.over(cfg.Username, cfg.Password, password)
	if c.lacksPassword(cfg, warned) {
		return config.Config{}, cli.Usagef("%s has no usable password; supply one with --password-file or $%s", c.file, cli.EnvPassword)
	}
	return cfg, nil
}

// over returns the log-in that wins, given a log-in of the file and the result of [Flags.password].
// --username and --password-file win over the file. The file's password wins over the variable only
// for the file's own user.
func (c *Flags) over(fileUser, filePassword, given string) (user, password string) {
	if c.passwordFile != "" || c.replacesUser(fileUser) {
		return cmp.Or(c.username, fileUser), cmp.Or(given, filePassword)
	}
	return cmp.Or(c.username, fileUser), cmp.Or(filePassword, given)
}

// defaultUser is the user of a connection without a log-in. That user may have no password.
const defaultUser = "default"

// replacesUser reports whether --username names another user than a log-in of the file.
func (c *Flags) replacesUser(user string) bool {
	return c.username != "" && c.username != cmp.Or(user, defaultUser)
}

// withoutLogIn returns the servers of a file without the log-in of their addresses, which would
// contradict the flags. Nothing is lost: the fields of a file's Config have that log-in too.
func withoutLogIn(servers config.Servers) config.Servers {
	var addresses []string
	for _, a := range servers.Addresses() {
		addresses = append(addresses, a.String())
	}
	switch servers.Mode() {
	case config.ModeSingle:
		return config.Single(addresses[0])
	case config.ModeCluster:
		return config.Cluster(addresses...)
	case config.ModeMasterSlave:
		return config.MasterSlave(addresses[0], addresses[1:]...)
	case config.ModeReplicated:
		return config.Replicated(addresses...)
	default: // the flags are not for the sentinels, whose addresses keep their log-in
		return servers
	}
}

// overCredentials applies [Flags.over] to Config.Credentials, in which a file can have a log-in for
// each server. It returns nil if the file has no such log-ins.
func (c *Flags) overCredentials(file config.Config, given string) func(context.Context, config.CredentialsContext) (config.Credentials, error) {
	if file.Credentials == nil {
		return nil
	}
	return func(ctx context.Context, server config.CredentialsContext) (config.Credentials, error) {
		own, err := file.Credentials(ctx, server)
		if !server.Sentinel {
			latest := c.Reload(config.Config{Password: given}).Password // the client itself reloads only without Credentials
			own.Username, own.Password = c.over(cmp.Or(own.Username, file.Username), cmp.Or(own.Password, file.Password), latest)
		}
		return own, err
	}
}

// lacksPassword reports whether the tool needs a password that it does not have, for example
// because the file's password is encrypted or comes from a Java class. A file with only a user name
// needs no password, because Redisson then connects as the default user. --username does need one.
func (c *Flags) lacksPassword(cfg config.Config, warned []config.Warning) bool {
	if cfg.Password != "" {
		return false
	}
	if c.username != "" {
		return c.username != defaultUser && cfg.Credentials == nil
	}
	var fault *config.FieldError
	if _, err := cfg.WithDefaults(); errors.As(err, &fault) && fault.Field == "Username" {
		return true
	}
	return cfg.Username == "" && slices.ContainsFunc(warned, func(w config.Warning) bool {
		return strings.HasSuffix(w.Key, "password") || strings.HasSuffix(w.Key, "credentialsResolver")
	})
}
