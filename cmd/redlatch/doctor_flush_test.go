//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// No answer fails the hourly check of deploy/doctor.yaml, because the right is optional.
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
	for _, c := range []struct{ url, words string }{
		{server.URL(), "Flushes are announced"},
		{"redis://app:word@" + server.Addr(), "+client|tracking"},
		{proxy.URL(), "Flushes are not announced"},
	} {
		code, stdout, stderr := here(t, "doctor", "--no-trial", "--config", patientFile(t, c.url))
		require.Zero(t, code, "%s%s", stdout, stderr)
		require.Contains(t, stdout, c.words)
	}
}
