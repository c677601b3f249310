//go:build unix

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestDoctorWarnsOfASlowFreeLockOnlyIfWAITIsSlow(t *testing.T) {
	t.Parallel()
	proxy := redistest.NewRelay(t, redistest.StartReplicated(t, 1, redistest.Steady()).Master())
	file := patientFile(t, proxy.URL())
	_, stdout, stderr := here(t, "doctor", "--config", file)
	require.Contains(t, stdout, "A plain lock was acquired", stderr)
	require.NotContains(t, stdout, "a free lock")

	// On a starved machine the round trips are slow too, and only a longer delay stands out.
	for delay := 200 * time.Millisecond; delay < 5*time.Second && !strings.Contains(stdout, "Acquiring a free lock takes"); delay *= 4 {
		proxy.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] != "WAIT" {
				return redistest.Pass()
			}
			due := make(chan struct{})
			time.AfterFunc(delay, func() { close(due) })
			return redistest.HoldRequest(due)
		})
		_, stdout, _ = here(t, "doctor", "--config", file)
	}
	require.Contains(t, stdout, "Acquiring a free lock takes")
}

func TestFlagThatARefusalAdvisesLetsTheJobRun(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	for _, rule := range []string{"-wait", "-info -wait"} {
		master.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all "+rule)...)
		for _, servers := range []string{"--redis redis://app:word@" + master.Addr(), "--config " + patientFile(t, "redis://app:word@"+master.Addr())} {
			code, _, stderr := here(t, strings.Fields("run "+servers+" job -- true")...)
			require.Equal(t, cli.ExitUnavailable, code, stderr)
			require.NotContains(t, stderr, "SyncedSlavesOff")
			words := strings.Fields(stderr)
			advised := words[len(words)-1]
			require.Equal(t, "--synced-slaves-off", advised)

			code, _, stderr = here(t, strings.Fields("run "+servers+" "+advised+" job -- true")...)
			require.Zero(t, code, stderr)
			require.Empty(t, stderr)
		}
	}
}

func TestErrorsOfTheToolNameNoFieldOfTheLibrary(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "string", "theirs", "EX", "3600")
	server.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all -info")...)
	for flags, words := range map[string]string{
		"string --redis " + server.URL():                                   "ShedLock",
		"string --kind fair --redis " + server.URL():                       "another library's lock",
		"job --restart-delay 1h --redis " + server.URL():                   "--restart-delay prevents it",
		"job --restart-delay 1h --redis redis://app:word@" + server.Addr(): "do not set --restart-delay",
	} {
		_, _, stderr := here(t, strings.Fields("run -n "+flags+" -- true")...)
		require.Contains(t, stderr, words)
		require.NotRegexp(t, `Config\.|RestartDelay`, stderr)
	}
}
