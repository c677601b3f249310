//go:build upgrade

package upgrade

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// make api trusts the files in api. Only the history shows whether one was edited to make it pass.
func TestReleaseAndWorkingTreeHaveTheSameRecordOfTheAPI(t *testing.T) {
	var removed []string
	for _, args := range [][]string{{"log", "--format=", "-p"}, {"diff", "HEAD"}} {
		cmd := exec.CommandContext(t.Context(), "git", append(args, "--no-color", "--no-renames", "--", "api")...)
		cmd.Dir = "../.."
		out, err := cmd.Output()
		require.NoError(t, err)
		for line := range strings.Lines(string(out)) {
			if text, is := strings.CutPrefix(line, "-"); is && !strings.HasPrefix(text, "-- ") {
				removed = append(removed, strings.TrimSpace(text))
			}
		}
	}
	// docs/upgrading.md lists these under "Defaults and limits". Two releases have other values for
	// them, so no value is true for both.
	require.ElementsMatch(t, []string{
		"const DefaultHandOffLimit untyped int = 16",
		"const DefaultHandOffWindow time.Duration = 10000000",
	}, removed)
}
