// Package upgrade tests the working tree beside the releases, and on what they have left in Redis.
// The tests that build a release need the history of git, so they are behind the tag upgrade.
package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// releases returns the released commits, oldest first, and then the versions that are recorded.
func releases(t *testing.T) (commits []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/releases.txt")
	require.NoError(t, err)
	commits = strings.Fields(string(text))
	require.NotEmpty(t, commits)
	for _, commit := range commits {
		require.Regexp(t, `^[0-9a-f]{7,40}$`, commit, "releases.txt must have only commits")
	}
	rules, err := filepath.Glob("testdata/v*.acl")
	require.NoError(t, err)
	for _, file := range rules {
		commits = append(commits, strings.TrimSuffix(filepath.Base(file), ".acl"))
	}
	return commits
}
