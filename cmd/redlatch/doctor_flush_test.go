//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestDoctorSaysWhetherFlushesAreAnnounced(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("appendonly", "yes"))
	server.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all -client|tracking")...)
	proxy := redistest.NewRelay(t, server)
	proxy.OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends("CLIENT", "TRACKING")(cmd) {
			return redistest.CutRequest()
		}
		return redistest.Pass()
	})
	for _, c := range []struct {
		url, words string
		code       int
	}{
		{server.URL(), "Flushes are announced", 0},
		{"redis://app:word@" + server.Addr(), "+client|tracking", cli.ExitFailed},
		{proxy.URL(), "Flushes are not announced", 0},
	} {
		code, stdout, stderr := here(t, "doctor", "--no-trial", "--config", patientFile(t, c.url))
		require.Equal(t, c.code, code, "%s%s", stdout, stderr)
		require.Contains(t, stdout, c.words)
	}
}
