package doctor

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestOnlyWeakenedTLSGetsAWarning(t *testing.T) {
	const unverified, unencrypted = "not verified", "password unencrypted"
	on := &tls.Config{MinVersion: tls.VersionTLS12}
	plain := config.Sentinel("m", "redis://h")
	for _, c := range []struct {
		cfg  config.Config
		want string
	}{
		{config.Config{Servers: config.Single("rediss://h"), Password: "a"}, ""},
		{config.Config{Servers: config.Single("rediss://h?ssl_check_hostname=false")}, ""},
		{config.Config{Servers: config.Single("rediss://h?skip_verify=true")}, unverified},
		{config.Config{Servers: config.Sentinel("m", "rediss://h?skip_verify=true"), SentinelTLS: on}, unverified},
		{config.Config{Servers: config.Sentinel("m", "rediss://h"), Password: "a"}, ""},
		{config.Config{Servers: plain, Password: "a"}, ""},
		{config.Config{Servers: plain, TLS: on}, ""},
		{config.Config{Servers: plain, TLS: on, Password: "a"}, unencrypted},
		{config.Config{Servers: plain, TLS: on, Password: "a", SentinelPassword: "a"}, unencrypted},
		{config.Config{Servers: plain, TLS: on, Password: "a", SentinelPassword: "b"}, ""},
	} {
		cfg, err := c.cfg.WithDefaults()
		require.NoError(t, err)
		found := checkTLS(cfg)
		if c.want == "" {
			require.Empty(t, found, cfg)
			continue
		}
		require.Len(t, found, 1, cfg)
		require.Equal(t, Warning, found[0].Level)
		require.Contains(t, found[0].Text, c.want)
	}
}
