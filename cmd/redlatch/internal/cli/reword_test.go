package cli

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// If the library rewords one of these phrases, the CLI shows advice about Go code instead of flags.
func TestLibraryContainsEachMatchedPhrase(t *testing.T) {
	t.Parallel()
	check := func(literals []string, phrase string) {
		found := slices.ContainsFunc(literals, func(text string) bool { return strings.Contains(text, phrase) })
		assert.True(t, found, "no message of the library contains %q; update reword.go", phrase)
	}
	library, config := stringLiterals(t, "internal", "codec"), stringLiterals(t, "config")
	for pair := range slices.Chunk(messagePhrases, 2) {
		check(library, pair[0])
	}
	for pair := range slices.Chunk(allowedPhrases, 2) {
		check(config, pair[0])
	}
	check(config, IgnoredUserWarning)
}

// stringLiterals returns the string literals in the given folders of the repository, except those
// in tests and test support.
func stringLiterals(t *testing.T, folders ...string) (literals []string) {
	t.Helper()
	repository := os.DirFS("../../../..")
	visit := func(path string, _ fs.DirEntry, err error) error {
		if path == "internal/testkit" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(repository, path)
		require.NoError(t, err)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
		for _, kind, quoted := s.Scan(); kind != token.EOF; _, kind, quoted = s.Scan() {
			if kind == token.STRING {
				text, err := strconv.Unquote(quoted)
				require.NoError(t, err, path)
				literals = append(literals, text)
			}
		}
		return nil
	}
	for _, folder := range folders {
		require.NoError(t, fs.WalkDir(repository, folder, visit))
	}
	return literals
}
