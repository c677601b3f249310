//go:build unix

package main

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// withOps starts a server that has the user ops with the password "right". Its default user has
// another password.
func withOps(t *testing.T) *redistest.Server {
	t.Helper()
	return redistest.Start(t, redistest.WithPassword("sesame"), redistest.WithUser("ops on >right ~* &* +@all"))
}

// replicatedFile writes a file in which the master has a log-in of its own. The other server is
// down.
func replicatedFile(t *testing.T, master *redistest.Server, logIn string) string {
	t.Helper()
	down := redistest.NewRelay(t, master)
	down.Down()
	return write(t, "redisson.yaml", fmt.Sprintf("replicatedServersConfig: {nodeAddresses: ['redis://%s@%s', 'redis://b:c@%s']}\nlockWatchdogTimeout: 15000",
		logIn, master.Addr(), down.Addr()))
}

func TestFlagsWinOverTheLogInOfEachReplicatedServer(t *testing.T) {
	t.Parallel()
	server := withOps(t)
	exits(t, 0, "ls", "--config", replicatedFile(t, server, "ops:right"))
	exits(t, 0, "ls", "--config", replicatedFile(t, server, "app:right"), "--username", "ops")
	exits(t, 0, "ls", "--config", replicatedFile(t, server, "ops:wrong"), "--password-file", write(t, "password", "right"))
}

func TestPasswordFileIsReadAgainBesideAFile(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]func(*testing.T, *redistest.Server) string{
		"with a log-in in its address": func(t *testing.T, server *redistest.Server) string {
			return write(t, "redisson.yaml", "singleServerConfig: {address: 'redis://ops:wrong@"+server.Addr()+"'}\nlockWatchdogTimeout: 15000")
		},
		"with a log-in for each server": func(t *testing.T, server *redistest.Server) string { return replicatedFile(t, server, "ops:wrong") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, password := withOps(t), write(t, "password", "right")
			job := launch(t, append([]string{"run", "--config", file(t, server), "--password-file", password, "job"}, child("obey")...)...)
			job.says("ready")
			require.NoError(t, os.WriteFile(password, []byte("new"), 0o600))
			server.Do(t, "ACL", "SETUSER", "ops", "resetpass", ">new")
			server.Do(t, "CLIENT", "KILL", "USER", "ops")
			server.Do(t, "PEXPIRE", "job", "10000")
			fixture.Until(t, func() bool { return server.TTL(t, "job") > 10*time.Second }, "a renewal")
			job.signal(syscall.SIGTERM)
			require.Equal(t, 5, job.ends(), job.errors)
		})
	}
}

func TestFilesPasswordWinsOverTheVariableOnlyForTheFilesUser(t *testing.T) {
	address := "singleServerConfig: {address: 'redis://" + withOps(t).Addr() + "'}\n"
	t.Setenv(cli.EnvPassword, "right")
	file := write(t, "redisson.yaml", address+"password: sesame")
	_, stderr := exits(t, cli.ExitFailed, "inspect", "--config", file, "--username", "ops", "job")
	require.Empty(t, stderr, "the variable has the password of this user")
	t.Setenv(cli.EnvConfig, file)
	exits(t, 0, "ls", "--username", "ops")
	exits(t, 0, "ls", "--config", replicatedFile(t, withOps(t), "app:other"), "--username", "ops")
	_, stderr = exits(t, cli.ExitFailed, "inspect", "--config", file, "--username", "default", "job")
	require.Empty(t, stderr, "the file's password is that of this user")
	_, stderr = exits(t, cli.ExitFailed, "inspect", "--config", write(t, "redisson.yaml", address+"username: ops"), "job")
	require.Empty(t, stderr, "the file's user has an effect")
}

func TestPasswordOfTheVariableDoesNoHarmAtAServerWithoutOne(t *testing.T) {
	t.Setenv(cli.EnvPassword, "for another server")
	exits(t, 0, "ls", "--config", write(t, "redisson.yaml", "singleServerConfig: {address: '"+redistest.Start(t).URL()+"'}"))
}

func TestSentinelsKeepTheFilesPasswordIfTheToolHasItsOwnUser(t *testing.T) {
	t.Parallel()
	for name, sentinels := range map[string][]redistest.Option{"with a password": {redistest.WithSentinelPassword("sesame")}, "without": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			group := redistest.StartSentinel(t, append(sentinels, redistest.Steady(), redistest.WithPassword("sesame"), redistest.WithUser("ops on >right ~* &* +@all"))...)
			servers := group.Servers()
			file := write(t, "redisson.yaml", fmt.Sprintf("sentinelServersConfig: {masterName: %s, sentinelAddresses: ['%s']}\npassword: sesame",
				servers.MasterName(), servers.Addresses()[0]))
			exits(t, 0, "run", "--config", file, "--username", "ops", "--password-file", write(t, "password", "right"), "job", "--", "true")
		})
	}
}
