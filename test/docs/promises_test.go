package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const promisesPage = "docs/contributing/promises.md"

var (
	testName   = regexp.MustCompile("`(Test\\w+)(?:/…/(\\w+))?`")
	promiseRow = regexp.MustCompile(`(?m)^\| (P\d+) \|.*$`)
	// The ids must follow text on their line, so that they can't outlive their statement.
	promiseList = regexp.MustCompile(`[^\s|>-] <!--(P\d+(?: P\d+)*)-->`)
)

// Only the ids tie the two pages to the tests, so that a page can change its sentences.
func TestPromises_EachIDLinksAPageToTests(t *testing.T) {
	t.Parallel()
	rows := make(map[string]bool)
	for _, row := range promiseRow.FindAllStringSubmatch(readDocument(t, promisesPage).text, -1) {
		id := row[1]
		assert.False(t, rows[id], "%s has two rows for %s", promisesPage, id)
		assert.Regexp(t, testName, row[0], "the row of %s names no test", id)
		rows[id] = true
	}
	require.NotEmpty(t, rows)

	promised := make(map[string]bool)
	for _, path := range []string{"docs/guarantees.md", "docs/two-owners.md"} {
		d := readDocument(t, path)
		for _, list := range promiseList.FindAllStringSubmatch(d.prose(), -1) {
			for id := range strings.FieldsSeq(list[1]) {
				assert.True(t, rows[id], "%s lists %s, which has no row in %s", d.path, id, promisesPage)
				promised[id] = true
			}
		}
	}
	for id := range rows {
		assert.True(t, promised[id], "neither page has <!--%s--> right after a statement", id)
	}
}
