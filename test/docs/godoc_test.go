package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var manualURL = regexp.MustCompile(`https://github\.com/redlatch/redlatch/blob/main/([\w./-]*\w)(?:#([\w-]+))?`)

// pkg.go.dev can't follow a relative path, so doc comments cite the manual by URL.
func TestLinksOfDocCommentsLeadToTheManual(t *testing.T) {
	t.Parallel()
	anchors := make(map[string]map[string]bool)
	for _, d := range documents(t) {
		anchors[d.path] = d.anchors()
	}
	found := 0
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		for _, match := range manualURL.FindAllStringSubmatch(readDocument(t, path).text, -1) {
			found++
			page, anchor := match[1], match[2]
			require.NotNil(t, anchors[page], "%s links to %s, and there is no such page", path, page)
			require.True(t, anchor == "" || anchors[page][anchor], "%s links to %s#%s, and there is no such heading", path, page, anchor)
		}
		return nil
	}))
	require.Positive(t, found, "the doc comments link to the manual")
}
