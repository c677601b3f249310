//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestADoubtfulFileIsRefusedUntilAFlagSettlesIt(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "HSET", "job", "8743c9c0-0795-4907-87fd-6c719a6b4586:47", "1")
	server.Do(t, "PEXPIRE", "job", "600000")
	own := write(t, "own.yml", "spring.data.redis.url: "+server.URL()+"/1\nspring.data.redis.database: 1\napp.redis.address: "+server.URL()+"\n")
	fetched := write(t, "fetched.yml", "spring.data.redis: {url: '"+server.URL()+"', database: 0}\n")
	for line, want := range map[string]struct {
		code int
		says string
	}{
		"":                            {cli.ExitUsage, `pass --property-prefix "app.redis"`},
		"--spring-boot 3.5":           {cli.ExitUsage, "app.redis.address (line 3)"},
		"--spring-boot three":         {cli.ExitUsage, "such as 2.7"},
		"--property-prefix app.redis": {cli.ExitNotAcquired, "not acquired"},
		"--spring-boot 3.5 --property-prefix spring": {0, ""},
		"--spring-boot 3.5 --fetched " + fetched:     {cli.ExitNotAcquired, "not acquired"},
		"--fetched " + write(t, "empty.yml", ""):     {cli.ExitUsage, "is empty"},
	} {
		code, _, stderr := here(t, strings.Fields("run -n --config "+own+" "+line+" job -- true")...)
		require.Equal(t, want.code, code, "%s: %s", line, stderr)
		require.Contains(t, stderr, want.says, line)
		require.NotContains(t, stderr, "FileOptions", line)
	}
	code, stdout, stderr := here(t, "doctor", "--json", "--no-trial", "--spring-boot", "3.5", "--config", own)
	require.Equal(t, cli.ExitUsage, code, stdout)
	require.Contains(t, stderr, "app.redis.address (line 3)")
	code, _, stderr = here(t, "ls", "--redis", server.URL(), "--spring-boot", "3.5")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "--spring-boot has no effect without --config")
}
