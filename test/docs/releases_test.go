package docs_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// go list -m -u then warns whoever uses such a version.
func TestEachVersionThatCanGiveTwoOwnersIsRetracted(t *testing.T) {
	t.Parallel()
	warnings := readDocument(t, "docs/older-releases.md").section(t, "Why")
	versions := regexp.MustCompile(`v0\.0\.0-\d{14}-[0-9a-f]{12}`).FindAllString(warnings, -1)
	require.NotEmpty(t, versions)
	for _, version := range versions {
		require.Contains(t, readDocument(t, "go.mod").text, "[v0.0.0-0, "+version+"]")
	}
}
