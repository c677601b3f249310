package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const root = "../.."

// document is a Markdown file for users or contributors.
type document struct {
	path string // from the root of the repository
	text string
}

// documents are all Markdown files that people read on their own.
func documents(t *testing.T) []document {
	t.Helper()
	var found []document
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "bench/*.md", "interop/agent/*.md", "test/*.md"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		for _, path := range paths {
			found = append(found, readDocument(t, strings.TrimPrefix(filepath.ToSlash(path), root+"/")))
		}
	}
	require.Greater(t, len(found), 20)
	return found
}

func readDocument(t *testing.T, path string) document {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	require.NoError(t, err)
	return document{path, string(text)}
}

// block is the code between two fences.
type block struct {
	language string
	line     int // of its first line of code
	code     string
}

var fence = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?\n) *```$")

// blocks are the blocks of code in those languages, without the indentation of the fence.
func (d document) blocks(languages ...string) []block {
	var found []block
	for _, at := range fence.FindAllStringSubmatchIndex(d.text, -1) {
		indent, language, code := d.text[at[2]:at[3]], d.text[at[4]:at[5]], d.text[at[6]:at[7]]
		if slices.Contains(languages, language) {
			code = strings.TrimPrefix(strings.ReplaceAll("\n"+code, "\n"+indent, "\n"), "\n")
			found = append(found, block{language, strings.Count(d.text[:at[6]], "\n") + 1, code})
		}
	}
	return found
}

// prose is the document without its blocks of code, whose lines stay empty.
func (d document) prose() string {
	return fence.ReplaceAllStringFunc(d.text, func(code string) string {
		return strings.Repeat("\n", strings.Count(code, "\n"))
	})
}
