//go:build unix

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// heldIn starts a server on which Java holds the lock "job" in a database.
func heldIn(t *testing.T, database string) *redistest.Server {
	t.Helper()
	server := redistest.Start(t)
	service(t, server, "SELECT "+database, "HSET job JAVA", "EXPIRE job 600")
	return server
}

func TestFileOfTheVariableStaysBesideEachFlagThatConfigAllows(t *testing.T) {
	file := write(t, "application.yml", "spring.data.redis: {url: '"+heldIn(t, "3").URL()+"/3', database: 3}\n")
	t.Setenv(cli.EnvConfig, file)
	t.Setenv(cli.EnvRedis, redistest.Start(t).URL())
	for _, flags := range []string{
		"--username default", "--password-file " + write(t, "password", "any"), "--primary", "--spring-boot 3.5", "--profile prod",
		"--property-prefix spring", "--fetched " + write(t, "fetched.yml", "a: b"), "--unmapped-names", "--cluster=false", "--sentinel=",
	} {
		_, stderr := exits(t, cli.ExitNotAcquired, strings.Fields("run -n "+flags+" job -- true")...)
		require.NotContains(t, stderr, cli.EnvConfig, flags)
	}
}

func TestDatabaseZeroMustAgreeWithTheFileAndTheAddress(t *testing.T) {
	url := heldIn(t, "0").URL()
	run := strings.Fields("run -n --database 0 job -- true")
	fileWith := func(database string) string {
		return write(t, "redisson.yaml", "singleServerConfig: {address: '"+url+"', database: "+database+"}")
	}
	t.Setenv(cli.EnvRedis, url+"/3")
	_, stderr := exits(t, cli.ExitUsage, run...)
	require.Contains(t, stderr, "--database is 0, but $REDLATCH_REDIS has database 3")
	_, stderr = exits(t, cli.ExitUsage, "ls", "--database", "0", "--redis", url+"?db=3")
	require.Contains(t, stderr, "--database is 0, but --redis has database 3")
	exits(t, 0, "inspect", "--database", "0", "--redis", url+"/0", "job")

	t.Setenv(cli.EnvConfig, fileWith("2"))
	_, stderr = exits(t, cli.ExitUsage, run...)
	require.Contains(t, stderr, "--database is 0, but $REDLATCH_CONFIG has database 2")
	t.Setenv(cli.EnvConfig, fileWith("0"))
	exits(t, cli.ExitNotAcquired, run...)
}

func TestFlagThatTurnsTheFileOffSaysSoInOneLine(t *testing.T) {
	const line = "--database disables $REDLATCH_CONFIG, so $REDLATCH_REDIS is used; " +
		"omit the flag to use the file, or specify the servers with --redis"
	url := redistest.Start(t).URL()
	t.Setenv(cli.EnvRedis, url)
	_, stderr := exits(t, 0, strings.Fields("run --database 2 job -- true")...)
	require.Empty(t, stderr, "no file is turned off")

	t.Setenv(cli.EnvConfig, write(t, "redisson.yaml", "singleServerConfig: {address: '"+url+"'}"))
	for _, command := range []string{"run --database 2 job -- true", "inspect --database 2 job", "ls --json --database 2", "watch --for 1ms --database 2 job"} {
		_, _, stderr = here(t, strings.Fields(command)...)
		require.Equal(t, "redlatch: "+line+"\n", stderr, command)
	}
	_, stderr = exits(t, 0, strings.Fields("run --json --database 2 job -- true")...)
	var message cli.JSONMessage
	require.NoError(t, json.Unmarshal([]byte(stderr), &message))
	require.Equal(t, line, message.Text)
	_, stderr = exits(t, 0, strings.Fields("run --redis "+url+" --database 2 job -- true")...)
	require.Empty(t, stderr, "a flag names the server")
}

func TestErrorNamesTheVariableThatHasTheMistake(t *testing.T) {
	for address, want := range map[string]string{
		"nowhere":                  `$REDLATCH_REDIS is "nowhere"`,
		"127.0.0.1:1,127.0.0.1:2":  "$REDLATCH_REDIS lists 2 servers",
		"redis://:a,b@127.0.0.1:1": "$REDLATCH_REDIS has a comma",
		"redis://app@127.0.0.1:1":  "the user in $REDLATCH_REDIS is set without a password",
	} {
		t.Setenv(cli.EnvRedis, address)
		_, stderr := exits(t, cli.ExitUsage, "ls")
		require.Contains(t, stderr, want)
	}
	t.Setenv(cli.EnvConfig, "/none")
	_, stderr := exits(t, cli.ExitUsage, "ls", "--username", "default")
	require.Contains(t, stderr, "$REDLATCH_CONFIG: config: open /none")
}
