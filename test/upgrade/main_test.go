// Package upgrade tests the working tree beside the releases, and on what they have left in Redis.
// The tests that build a release need the history of git, so they are behind the tag upgrade.
package upgrade

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// releases returns the commits that CONTRIBUTING.md names, and the versions that are recorded.
func releases(t *testing.T) (commits []string) {
	t.Helper()
	text, err := os.ReadFile("../../CONTRIBUTING.md")
	require.NoError(t, err)
	line := regexp.MustCompile(`(?s)\nThe released commits are ([^.]*)\.`).FindSubmatch(text)
	require.NotNil(t, line, "CONTRIBUTING.md names no releases")
	commits = regexp.MustCompile(`\b[0-9a-f]{7,40}\b`).FindAllString(string(line[1]), -1)
	require.NotEmpty(t, commits)
	rules, err := filepath.Glob("testdata/v*.acl")
	require.NoError(t, err)
	for _, file := range rules {
		commits = append(commits, strings.TrimSuffix(filepath.Base(file), ".acl"))
	}
	return commits
}
