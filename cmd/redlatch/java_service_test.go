//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestADoubtfulFileIsShownOrRefusedUntilAFlagSettlesIt(t *testing.T) {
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
		"":                                     {0, `give --property-prefix "app.redis"`},
		"--strict":                             {cli.ExitUsage, "give the release by --spring-boot"},
		"--strict --spring-boot 3.5":           {cli.ExitUsage, "app.redis.address (line 3)"},
		"--strict --spring-boot three":         {cli.ExitUsage, "such as 2.7"},
		"--strict --property-prefix app.redis": {cli.ExitNotAcquired, "not acquired"},
		"--strict --spring-boot 3.5 --property-prefix spring": {0, ""},
		"--strict --spring-boot 3.5 --fetched " + fetched:     {cli.ExitNotAcquired, "not acquired"},
		"--fetched " + write(t, "empty.yml", ""):              {cli.ExitUsage, "is empty"},
	} {
		code, _, stderr := here(t, strings.Fields("run -n --config "+own+" "+line+" job -- true")...)
		require.Equal(t, want.code, code, "%s: %s", line, stderr)
		require.Contains(t, stderr, want.says, line)
		require.NotContains(t, stderr, "FileOptions", line)
	}
	code, stdout, stderr := here(t, "doctor", "--json", "--no-trial", "--spring-boot", "3.5", "--config", own)
	require.Equal(t, cli.ExitFailed, code, stderr)
	require.Contains(t, stdout, "Java may mean another lock: line 3: app.redis.address")
	require.Empty(t, stderr)
	code, _, stderr = here(t, "ls", "--redis", server.URL(), "--spring-boot", "3.5")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "--spring-boot has no effect without --config")
}
