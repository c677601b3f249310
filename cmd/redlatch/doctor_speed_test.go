//go:build unix

package main

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestDoctorWarnsOfAServerThatIsBusyWithScripts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("appendonly", "yes"))
	const spin = `local function now() local t = redis.call('time') return t[1] + t[2] / 1e6 end
		local stop = now() + 0.05
		while now() < stop do end
		return 1`
	file := patientFile(t, server.URL())
	fixture.Until(t, func() bool { // a stall of this process leaves the server idle
		warned := make(chan bool, 1)
		go func() {
			code, stdout, _ := here(t, "doctor", "--no-trial", "--config", file)
			warned <- code == cli.ExitFailed && strings.Contains(stdout, "% of the server's time. The server is overloaded")
		}()
		for len(warned) == 0 {
			server.Do(t, "EVAL", spin, "0")
		}
		return <-warned
	})
}

func TestDoctorMeasuresDistanceAndLoadOfASlowServer(t *testing.T) {
	t.Parallel()
	for name, hidesLoad := range map[string]bool{"idle": false, "hidden load": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			relay := redistest.NewRelay(t, redistest.Start(t, redistest.WithConfig("appendonly", "yes")))
			var pings atomic.Int64
			relay.OnRequest(func(cmd []string) redistest.Action {
				if hidesLoad && slices.Contains(cmd, "commandstats") {
					return redistest.AnswerError("ERR unknown section")
				}
				if cmd[0] == "TIME" && pings.Add(1)%3 != 0 {
					due := make(chan struct{})
					time.AfterFunc(250*time.Millisecond, func() { close(due) })
					return redistest.HoldRequest(due)
				}
				return redistest.Pass()
			})
			code, stdout, stderr := here(t, "doctor", "--no-trial", "--config", patientFile(t, relay.URL()))
			require.Contains(t, stdout, "Opening a TCP connection takes", stderr)
			if hidesLoad { // the verdict depends on the load of this machine
				require.Contains(t, stdout, "does not report how much of its time")
				return
			}
			require.Zero(t, code, stdout)
			require.Contains(t, stdout, "Scripts take 0%")
		})
	}
}
