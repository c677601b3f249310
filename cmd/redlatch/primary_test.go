//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestPrimaryFlag_WaitsForReplicasAndDoctorAdvisesIt(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	for flag, value := range map[string]string{"--redis": master.URL(), "--config": patientFile(t, master.URL())} {
		code, stdout, _ := here(t, "doctor", "--no-trial", flag, value)
		require.Equal(t, cli.ExitFailed, code)
		require.Contains(t, stdout, "--primary")
		_, stdout, stderr := here(t, "doctor", "--no-trial", "--primary", flag, value)
		require.Contains(t, stdout, "role master", stderr)
		require.NotContains(t, stdout, "config.Primary")

		before := master.CommandStats(t)["wait"]
		code, _, stderr = here(t, "run", "--primary", flag, value, "job", "--", "true")
		require.Zero(t, code, stderr)
		require.Greater(t, master.CommandStats(t)["wait"], before)
	}
}

func TestPrimaryFlag_IsRefusedForOtherTopologies(t *testing.T) {
	t.Parallel()
	url := redistest.Start(t).URL()
	file := write(t, "redisson.yaml", "clusterServersConfig: {nodeAddresses: ['"+url+"']}")
	for _, flags := range [][]string{{"--config", file}, {"--cluster", "--redis", url}, {"--sentinel", "orders", "--redis", url}} {
		code, _, stderr := here(t, append([]string{"ls", "--primary"}, flags...)...)
		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Contains(t, stderr, "--primary is for one address")
	}
}

func TestPrimaryFlag_DoctorAdvisesNoReplicaForAReplica(t *testing.T) {
	t.Parallel()
	replica := redistest.StartReplicated(t, 1, redistest.Steady()).Replicas()[0]
	code, stdout, _ := here(t, "doctor", "--no-trial", "--primary", "--redis", replica.URL())
	require.Equal(t, cli.ExitFaulty, code)
	require.Contains(t, stdout, "is a replica")
	require.NotContains(t, stdout, "Add a replica")
}
