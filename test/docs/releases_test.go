package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const pseudoVersion = `v0\.0\.0-\d{14}-[0-9a-f]{12}`

// go list -m -u then warns whoever uses such a version.
func TestEachVersionThatCanGiveTwoOwnersIsRetracted(t *testing.T) {
	t.Parallel()
	retracted := regexp.MustCompile(`(?m)^retract \[v0\.0\.0-0, (` + pseudoVersion + `)\]$`).
		FindStringSubmatch(readDocument(t, "go.mod").text)
	require.NotNil(t, retracted, "go.mod must retract one range, from the first version on")

	section := readDocument(t, "docs/upgrading.md").section(t, "Retracted")
	version := regexp.MustCompile(pseudoVersion)
	versions := version.FindAllString(section, -1)
	require.Contains(t, versions, retracted[1], "the page must say why the range ends there")
	for _, v := range versions {
		// Pseudo-versions begin with their time, so they compare as text.
		assert.LessOrEqual(t, v, retracted[1], "the range does not cover this version")
	}

	// A warning about "the last release" would escape that comparison. The first two passages are
	// the heading and the introduction.
	for _, passage := range regexp.MustCompile(`\n+- |\n\n`).Split(section, -1)[2:] {
		if text := strings.Join(strings.Fields(passage), " "); strings.Contains(text, "two owners") {
			assert.Regexp(t, version, text, "a warning must name the last affected version")
		}
	}
}

func TestUpgradeStepsStartFromTheLastRelease(t *testing.T) {
	t.Parallel()
	releases := strings.Fields(readDocument(t, "test/upgrade/testdata/releases.txt").text)
	last := releases[len(releases)-1]
	named := regexp.MustCompile("last\\s+release,\\s+`(v[^`]+)`")
	for _, path := range []string{"CHANGELOG.md", "docs/upgrading.md"} {
		match := named.FindStringSubmatch(readDocument(t, path).text)
		require.NotNil(t, match, "%s does not name the last release", path)
		// A tagged version does not contain its commit.
		if strings.HasPrefix(match[1], "v0.0.0-") {
			assert.Contains(t, match[1], "-"+last, path)
		}
	}
}
