//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestRunAndAcquireSayOnceThatReplicasAreUnchecked(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	for _, c := range []struct{ rule, flag, right string }{
		{"-@dangerous", "--primary", "+info"},
		{"-wait", "--primary", "+wait"},
		{"-@dangerous +info", "--primary", ""},
		{"-@dangerous", "", ""},
	} {
		master.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all "+c.rule)...)
		master.Do(t, "FLUSHALL")
		flags := c.flag + " --redis redis://app:word@" + master.Addr()
		for _, line := range []string{"run " + flags + " job -- true", "acquire " + flags + " --lease 1m job"} {
			code, _, stderr := here(t, strings.Fields(line)...)
			require.Zero(t, code, stderr)
			if c.right == "" {
				require.NotContains(t, stderr, "refuses", line)
			} else {
				require.Equal(t, 1, strings.Count(stderr, "grant "+c.right), "%s: %s", line, stderr)
			}
		}
	}
}
