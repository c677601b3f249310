package docs_test

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const promisesPage = "docs/contributing/promises.md"

var (
	testName = regexp.MustCompile("`(Test\\w+)(?:/…/(\\w+))?`")
	linkText = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	// A paragraph, an item of a list, and a row of a table each begin a statement.
	statementStart = regexp.MustCompile(`\n\n|\n(?:- |\d\. |\| )`)
)

func TestPagesForUsersNameNoTests(t *testing.T) {
	t.Parallel()
	for _, d := range documents(t) {
		if d.path != "CONTRIBUTING.md" && !strings.HasPrefix(d.path, "docs/contributing/") && !strings.HasPrefix(d.path, "interop/") {
			assert.Empty(t, testName.FindAllString(d.prose(), -1), "%s: these belong in %s", d.path, promisesPage)
		}
	}
}

// A row whose words are gone from their page is a test whose promise has changed.
func TestPromisesAreQuotedFromTheirPages(t *testing.T) {
	t.Parallel()
	found := 0
	for page, quotes := range quotedPromises(t) {
		text := plain(readDocument(t, page).prose())
		for _, quote := range quotes {
			said := strings.Contains(text, quote) // assert.Contains would print the whole page
			assert.True(t, said, "%s does not say %q, which %s quotes", page, quote, promisesPage)
			found++
		}
	}
	require.Greater(t, found, 100)
}

func TestEachGuaranteeHasATestOrSaysThatItHasNone(t *testing.T) {
	t.Parallel()
	quotes := quotedPromises(t)
	for page, first := range map[string]string{
		"docs/guarantees.md": "## Why a lock in Redis can fail",
		"docs/semaphores.md": "## What is guaranteed",
		"docs/tickets.md":    "## What is guaranteed",
		"docs/two-owners.md": "## Causes and remedies",

		"docs/contributing/internals.md": "## Rare cases of the guarantees",
	} {
		_, text, found := strings.Cut(readDocument(t, page).prose(), first)
		require.True(t, found, "%s has no heading %q", page, first)
		for _, statement := range guarantees(text) {
			tested := slices.ContainsFunc(quotes[page], func(quote string) bool { return strings.Contains(statement, quote) })
			assert.True(t, tested || strings.Contains(statement, "(not tested)"), "%s has no row for this of %s: %s", promisesPage, page, statement)
		}
	}
}

// guarantees are the statements of a text, without headings, the heads of tables, introductions
// that end with a colon, and the rest of a section from "Not guaranteed:" on.
func guarantees(text string) (found []string) {
	text = regexp.MustCompile(`(?s)\nNot guaranteed:.*?\n#`).ReplaceAllString(text, "\n#")
	text = regexp.MustCompile(`(?m)^(#.*|\|.*\n\| ---.*)$`).ReplaceAllString(text, "")
	for _, statement := range statementStart.Split(text, -1) {
		if statement = plain(statement); statement != "" && !strings.HasSuffix(statement, ":") {
			found = append(found, statement)
		}
	}
	return found
}

// quotedPromises are the words in the rows of promisesPage, by the page that their heading links
// to.
func quotedPromises(t *testing.T) map[string][]string {
	t.Helper()
	quotes, page := make(map[string][]string), ""
	for line := range strings.Lines(readDocument(t, promisesPage).text) {
		if strings.HasPrefix(line, "## ") {
			target := link.FindStringSubmatch(line)
			require.NotNil(t, target, "this heading links to no page: %s", line)
			page = path.Join(path.Dir(promisesPage), target[1])
		}
		cells := strings.Split(line, " | ")
		if len(cells) == 2 && cells[0] != "| promise" && cells[0] != "| ---" {
			require.Regexp(t, testName, cells[1], "this row names no test: %s", line)
			quotes[page] = append(quotes[page], plain(strings.TrimPrefix(cells[0], "| ")))
		}
	}
	return quotes
}

// plain is a text in one line, without emphasis and the addresses of links.
func plain(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(linkText.ReplaceAllString(text, "$1"), "**", "")), " ")
}
