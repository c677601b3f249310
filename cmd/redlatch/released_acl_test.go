//go:build unix

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

func TestToolWorksWithTheRulesOfEachRelease(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../test/upgrade/testdata/*.acl")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	password := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(password, []byte("password"), 0o600))
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		server := redistest.Start(t)
		rules := regexp.MustCompile(`(?m)^ACL SETUSER locks .*$`).FindAllString(string(text), -1)
		for _, rule := range rules {
			server.Do(t, strings.Fields(rule)...)
		}
		fixture.Take(t, fairlock.New(fixture.Open(t, server.URL()), "app:1"))
		exports := semaphore.NewExpirable(fixture.Open(t, server.URL()), "app:exports")
		require.NoError(t, exports.SetPermits(t.Context(), 200))
		fixture.Take(t, exports.Permits(150)) // more than the tool can count without ZCOUNT
		commands := [][]string{{"run", "app:2", "--", "true"}, {"acquire", "app:3", "--lease", "1h"}}
		if len(rules) > 1 { // the second ACL rule was added for these commands
			commands = append(commands, []string{"ls"}, []string{"inspect", "app:1"}, []string{"inspect", "app:exports"},
				[]string{"unlock", "--force", "app:1"})
		}
		for _, command := range commands {
			login := []string{command[0], "--redis", server.URL(), "--username", "locks", "--password-file", password}
			code, out, stderr := here(t, append(login, command[1:]...)...)
			require.Zero(t, code, "%s %v: %s", file, command, out+stderr)
			require.NotContains(t, out+stderr, "NOPERM", "%s %v", file, command)
		}
	}
}
