// Package rueidis builds a config.Config from a github.com/redis/rueidis client and its options, so
// that a program that already uses rueidis configures its servers and credentials only once. Both
// packages have the same name, so rename one of them:
//
//	import lockrueidis "github.com/redlatch/redlatch/adapters/rueidis"
//
//	cfg, err := lockrueidis.Config(rdb, options) // rdb is from rueidis.NewClient(options)
//	if err != nil {
//		return err
//	}
//	client, err := redlatch.Open(ctx, cfg)
//
// Redlatch opens its own connections, because it must know which server replied and must never send
// a request twice.
//
// # What is not guaranteed
//
//   - The result for a standalone client is a config.Single, which gives no warning if a proxy
//     hides the server's replicas. If you know that there are replicas, use
//     config.Servers.AsPrimary.
//   - Timeouts, retries and the pool size are not copied. [Config] lists what is copied and which
//     options are rejected, such as a dial function.
package rueidis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
)

// Config returns a configuration for the same servers as a rueidis client with the given options.
// It copies the addresses, TLS, user, password, AuthCredentialsFn, AlwaysRESP2 and the database.
// All other settings use Redlatch's defaults. Options that change the destination or source of
// connections are rejected: DialFn, DialCtxFn, a Dialer's Resolver or LocalAddr, and
// EnableRedirect.
func Config(client rueidis.Client, o rueidis.ClientOption) (config.Config, error) {
	if err := refuse(o); err != nil {
		return config.Config{}, err
	}
	cfg := config.Config{Username: o.Username, Password: o.Password, TLS: o.TLSConfig, Database: o.SelectDB}
	addresses := slices.Clone(o.InitAddress)
	for i, a := range addresses {
		if strings.HasPrefix(a, ":") { // for rueidis it is on this machine
			addresses[i] = "localhost" + a
		}
	}
	switch mode := client.Mode(); mode {
	case rueidis.ClientModeCluster:
		cfg.Servers = config.Cluster(addresses...)
	case rueidis.ClientModeSentinel:
		if o.Sentinel.TLSConfig == nil { // without a scheme, they would be as the servers
			for i := range addresses {
				addresses[i] = "redis://" + addresses[i]
			}
		}
		cfg.Servers = config.Sentinel(o.Sentinel.MasterSet, addresses...)
		cfg.SentinelUsername, cfg.SentinelPassword, cfg.SentinelTLS = o.Sentinel.Username, o.Sentinel.Password, o.Sentinel.TLSConfig
	case rueidis.ClientModeStandalone:
		cfg.Servers = config.Single(addresses[0])
	default:
		return config.Config{}, fmt.Errorf("rueidis: a client in mode %q is not supported; write a config.Config", mode)
	}
	if o.AlwaysRESP2 {
		cfg.Servers = cfg.Servers.WithRESP2()
	}
	setCredentials(&cfg, o.AuthCredentialsFn)
	_, err := cfg.WithDefaults()
	return cfg, err
}

func refuse(o rueidis.ClientOption) error {
	switch {
	case o.DialFn != nil || o.DialCtxFn != nil:
		return errors.New("rueidis: a custom dial function is not supported; " +
			"write a config.Config with a Dialer")
	case o.Dialer.Resolver != nil || o.Dialer.LocalAddr != nil || o.Sentinel.Dialer.Resolver != nil || o.Sentinel.Dialer.LocalAddr != nil:
		return errors.New("rueidis: a Dialer's Resolver or LocalAddr is not supported; " +
			"write a config.Config with a Dialer, or pass a copy of the options without that field if it still reaches the same servers")
	case o.Standalone.EnableRedirect && o.Sentinel.MasterSet == "": // rueidis ignores it with sentinels
		return errors.New("rueidis: Standalone.EnableRedirect is not supported, so locks would not follow a failover; " +
			"write a config.Config that lists the master and its replicas with config.Replicated")
	default:
		return nil
	}
}

// setCredentials makes a Config log in as rueidis does.
func setCredentials(cfg *config.Config, get func(rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error)) {
	switch {
	case get != nil:
		// rueidis does not fill in from these what the function leaves empty.
		cfg.Username, cfg.Password, cfg.SentinelUsername, cfg.SentinelPassword = "", "", "", ""
		cfg.Credentials = func(_ context.Context, server config.CredentialsContext) (config.Credentials, error) {
			c, err := get(rueidis.AuthCredentialsContext{Address: address(server.Address)})
			return config.Credentials{Username: c.Username, Password: c.Password, Expires: c.RefreshAfter}, err
		}
	case cfg.Username != "" && cfg.Password == "", cfg.SentinelUsername != "" && cfg.SentinelPassword == "":
		// A Config takes a user without a password only beside such a function.
		cfg.Credentials = func(context.Context, config.CredentialsContext) (config.Credentials, error) {
			return config.Credentials{}, nil
		}
	}
}

// address is the address of a server as a net.Addr.
type address string

var _ net.Addr = address("")

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
