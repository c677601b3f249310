//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestRunTakesTheLockThatJavaMeansOrNone(t *testing.T) {
	server := redistest.Start(t)
	server.Do(t, "HSET", "shop:job", "8743c9c0-0795-4907-87fd-6c719a6b4586:47", "1")
	server.Do(t, "PEXPIRE", "shop:job", "600000")
	servers := "singleServerConfig:\n  address: " + server.URL() + "\n"
	known := write(t, "known.yaml", servers+"nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}\n")
	unknown := write(t, "unknown.yaml", servers+"nameMapper: !<com.example.Mapper> {}\n")
	for line, want := range map[string]struct {
		code int
		says string
	}{
		known + " job":                       {cli.ExitNotAcquired, "not acquired"},
		known + " --unmapped-names job":      {0, ""},
		unknown + " job":                     {cli.ExitUsage, "pass --name-prefix"},
		unknown + " --name-prefix= job":      {cli.ExitUsage, "--name-prefix is empty"},
		unknown + " --name-prefix shop: job": {cli.ExitNotAcquired, "not acquired"},
		unknown + " --unmapped-names job":    {0, ""},
	} {
		code, _, stderr := here(t, strings.Fields("run -n --config "+line+" -- true")...)
		require.Equal(t, want.code, code, "%s: %s", line, stderr)
		require.Contains(t, stderr, want.says, line)
		require.Equal(t, want.says == "", stderr == "", line)
		require.NotContains(t, stderr, "Config.")
	}
	code, stdout, stderr := here(t, "ls", "--config", unknown)
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "shop:job")
}
