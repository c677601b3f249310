//go:build unix

package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestOneAddressWaitsForReplicasWithAndWithoutThePrimaryFlag(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	for _, flags := range [][]string{
		{"--redis", master.URL()}, {"--config", patientFile(t, master.URL())}, {"--primary", "--redis", master.URL()},
	} {
		_, stdout, stderr := here(t, append([]string{"doctor", "--no-trial"}, flags...)...)
		require.Regexp(t, "Replicas that are up to date|has not heard from the replica", stdout, stderr)
		require.NotContains(t, stdout, "rimary")

		before := master.CommandStats(t)["wait"]
		code, _, stderr := here(t, slices.Concat([]string{"run"}, flags, []string{"job", "--", "true"})...)
		require.Zero(t, code, stderr)
		require.Greater(t, master.CommandStats(t)["wait"], before+1, "one WAIT only tests the right")
	}
}

func TestPrimaryFlag_IsRefusedForOtherTopologies(t *testing.T) {
	t.Parallel()
	url := redistest.Start(t).URL()
	file := write(t, "redisson.yaml", "clusterServersConfig: {nodeAddresses: ['"+url+"']}")
	for _, flags := range [][]string{{"--config", file}, {"--cluster", "--redis", url}, {"--sentinel", "orders", "--redis", url}} {
		code, _, stderr := here(t, append([]string{"ls", "--primary"}, flags...)...)
		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Contains(t, stderr, "--primary is for a single address")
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
