package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// literalName finds the start of a name that Go, Java or a shell gives as a literal. It leaves
	// out maplock, whose name is that of Java's map.
	literalName = regexp.MustCompile(`(?m)\b(?:(?:rlock|fairlock|rwlock|fencedlock|grouped|semaphore|countdown|periodic|flight)` +
		`\.New\w*(?:\[\w+\])?\([\w.()]+, "|` +
		`client\.get\w*(?:Lock|Semaphore|Latch)\("|redlatch (?:run|acquire) )(\w[^"\s]*)`)
	// pasted are the Go and Java files whose programs users copy. Of the other files, they copy
	// only the code in comments.
	pasted   = regexp.MustCompile(`^examples/|example_test\.go$`)
	notCode  = regexp.MustCompile(`(?m)^(?:[^/\n]|//[^\t\n]).*`)
	notUsers = regexp.MustCompile(`^(?:\.|(?:bench|cmd|internal|interop|test|tools)/)`)
)

// A name is a Redis key, so a lock that is named like its data deletes that data. The pages on
// migration are exempt, because a lock that is in use must keep its name.
func TestNamesInProgramsBeginWithLock(t *testing.T) {
	t.Parallel()
	found := 0
	check := func(path, code string) {
		for _, match := range literalName.FindAllStringSubmatch(code, -1) {
			found++
			assert.True(t, strings.HasPrefix(match[1], "lock:"), "%s: the name must begin with lock: in %s", path, match[0])
		}
	}
	for _, d := range documents(t) {
		if !slices.Contains(portPages, d.path) && d.path != "docs/migration-go.md" {
			for _, b := range d.blocks("go", "java", "sh") {
				check(d.path, b.code)
			}
		}
	}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		switch isSource := strings.HasSuffix(path, ".go") || strings.HasSuffix(path, ".java"); {
		case err != nil || !isSource || notUsers.MatchString(path):
		case pasted.MatchString(path):
			check(path, readDocument(t, path).text)
		default:
			check(path, notCode.ReplaceAllString(readDocument(t, path).text, ""))
		}
		return err
	}))
	require.Greater(t, found, 100)
}
