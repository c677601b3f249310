// Package rueidis takes the servers and the log-in of a program that uses rueidis over into a
// config.Config.
//
// For a single server you can also pass the client itself to redlatch.WithRedis, and share its
// connection.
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

// Config returns the settings for the servers of a client, which was made with these options. It
// takes over addresses, TLS, user, password, AuthCredentialsFn, and the database. All other
// settings have Redlatch's defaults. Options that change how connections are made (DialFn,
// DialCtxFn) are an error.
func Config(client rueidis.Client, o rueidis.ClientOption) (config.Config, error) {
	if o.DialFn != nil || o.DialCtxFn != nil {
		return config.Config{}, errors.New("rueidis: a function that connects can't be taken over; " +
			"use redlatch.WithRedis, or write a config.Config with addresses that can be reached")
	}
	cfg := config.Config{Username: o.Username, Password: o.Password, TLS: o.TLSConfig, Database: o.SelectDB}
	if get := o.AuthCredentialsFn; get != nil {
		cfg.Credentials = func(_ context.Context, server config.CredentialsContext) (config.Credentials, error) {
			c, err := get(rueidis.AuthCredentialsContext{Address: address(server.Address)})
			return config.Credentials{Username: c.Username, Password: c.Password, Expires: c.RefreshAfter}, err
		}
	}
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
		return config.Config{}, fmt.Errorf("rueidis: a client in mode %q can't be taken over; write a config.Config", mode)
	}
	_, err := cfg.WithDefaults()
	return cfg, err
}

// address is the address of a server as a net.Addr.
type address string

var _ net.Addr = address("")

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
