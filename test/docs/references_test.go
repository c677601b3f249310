package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// reference finds a page and its anchor. Messages and alerts give the path from the root. Doc
	// comments give a URL, because pkg.go.dev can't follow a relative path.
	reference = regexp.MustCompile(`(?:https://github\.com/redlatch/redlatch/blob/main/([\w./-]*\w)|(?:^|[^\w/])(docs/[\w/-]+\.md))(?:#([\w-]+))?`)
	// referring matches the files whose text can reach a user.
	referring = regexp.MustCompile(`\.(?:go|lua|java|ya?ml|json|cfg)$`)
)

func anchorsByPage(t *testing.T) map[string]map[string]bool {
	t.Helper()
	anchors := make(map[string]map[string]bool)
	for _, d := range documents(t) {
		anchors[d.path] = d.anchors()
	}
	return anchors
}

func TestMessagesAlertsAndCommentsLeadToTheManual(t *testing.T) {
	t.Parallel()
	anchors, found := anchorsByPage(t), make(map[string]bool)
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (path == ".build" || path == ".git") {
			return fs.SkipDir
		}
		if err != nil || !referring.MatchString(path) || strings.HasSuffix(path, "_test.go") {
			return err
		}
		for _, match := range reference.FindAllStringSubmatch(readDocument(t, path).text, -1) {
			found[path] = true
			page, anchor := match[1]+match[2], match[3]
			if assert.NotNil(t, anchors[page], "%s names %s, and there is no such page", path, page) {
				assert.True(t, anchor == "" || anchors[page][anchor], "%s names %s#%s, and there is no such heading", path, page, anchor)
			}
		}
		return nil
	}))
	for _, path := range []string{"doc.go", "internal/reqerr/reqerr.go", "observe/prometheus/alerts.yml"} {
		assert.True(t, found[path], "the search misses the references in %s", path)
	}
}

// Running programs, copied alerts and published comments keep these references, whatever the code
// says now.
func TestReferencesOfReleasesLeadToTheirText(t *testing.T) {
	t.Parallel()
	anchors := anchorsByPage(t)
	for _, released := range []string{
		"busy-locks.md", "codecs.md#which-type", "guarantees.md#exclusion", "guarantees.md#when-a-call-returns",
		"java-jobs.md", "monitoring.md#alerts", "operations.md#overload", "tasks.md", "transactions.md", "two-owners.md",
		"contributing/grouped-locks.md", "contributing/multi-locks.md", "contributing/wire-protocol.md",
	} {
		page, anchor, _ := strings.Cut("docs/"+released, "#")
		assert.True(t, anchors[page] != nil && (anchor == "" || anchors[page][anchor]), "docs/%s is gone", released)
	}
	for page, topics := range map[string][]string{
		"docs/operations.md":      {"ACL SETUSER", "Sizing", "LoadShedding", "Keys in Redis"},
		"docs/troubleshooting.md": {"TLS handshakes are slow"},
	} {
		for _, topic := range topics {
			assert.Contains(t, readDocument(t, page).text, topic, "messages send users to %s for %q", page, topic)
		}
	}
}
