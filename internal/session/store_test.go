package session

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestStoresDifferByEachSettingThatCanChooseTheData(t *testing.T) {
	t.Parallel()
	const url = "redis://127.0.0.1:1"
	credentials := func(context.Context, config.CredentialsContext) (config.Credentials, error) {
		return config.Credentials{}, nil
	}
	seen := make(map[any]string)
	for name, cfg := range map[string]config.Config{
		"plain":       {Servers: config.Single(url)},
		"address":     {Servers: config.Single("redis://127.0.0.1:2")},
		"database":    {Servers: config.Single(url + "/1")},
		"password":    {Servers: config.Single(url), Password: "a"},
		"user":        {Servers: config.Single("redis://u:a@127.0.0.1:1")},
		"TLS name":    {Servers: config.Single("127.0.0.1:1"), TLS: &tls.Config{ServerName: "a", MinVersion: tls.VersionTLS12}},
		"TLS name 2":  {Servers: config.Single("127.0.0.1:1"), TLS: &tls.Config{ServerName: "b", MinVersion: tls.VersionTLS12}},
		"credentials": {Servers: config.Single(url), Credentials: credentials},
	} {
		cfg, err := cfg.WithDefaults()
		require.NoError(t, err, name)
		store := dataStoreIDOf(&cfg, "first")
		require.Empty(t, seen[store], "%s has the same store", name)
		seen[store] = name
		require.Equal(t, cfg.Credentials == nil, store == dataStoreIDOf(&cfg, "second"), "%s: a second client", name)
	}
}
