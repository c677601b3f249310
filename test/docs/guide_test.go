package docs_test

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// guide returns the README, and the pages that its section on the guide lists.
func guide(t *testing.T) []document {
	t.Helper()
	pages := []document{readDocument(t, "README.md")}
	for _, match := range link.FindAllStringSubmatch(pages[0].section(t, "guide"), -1) {
		pages = append(pages, readDocument(t, match[1]))
	}
	return pages
}

// Words are counted as by wc -w, with code and tables, because a reader reads those too.
func TestGuideHasSevenPagesAndAtMost6000Words(t *testing.T) {
	t.Parallel()
	pages, words := guide(t), 0
	for _, page := range pages {
		words += len(strings.Fields(page.text))
	}
	assert.Len(t, pages, 7)
	assert.LessOrEqual(t, words, 6000, "move whole statements to the reference or to doc comments")
}

func TestGuidePagesEndWithALinkToTheNext(t *testing.T) {
	t.Parallel()
	pages := guide(t)
	for i, page := range pages {
		text := strings.TrimSpace(page.text)
		next := link.FindStringSubmatch(text[strings.LastIndex(text, "\n"):])
		require.NotNil(t, next, "%s does not end with a link", page.path)
		// The last page leads back to the README, which lists the reference.
		assert.Equal(t, pages[(i+1)%len(pages)].path, path.Join(path.Dir(page.path), next[1]), page.path)
	}
}

func TestGuideComesFirstOnTheSite(t *testing.T) {
	t.Parallel()
	_, navigation, _ := strings.Cut(readDocument(t, "tools/site/en.yml").text, "\nnav:\n")
	first, _, found := strings.Cut(navigation, "- Reference:")
	require.True(t, found)
	want := []string{"index.md"}
	for _, page := range guide(t)[1:] {
		want = append(want, path.Base(page.path))
	}
	assert.Equal(t, want, regexp.MustCompile(`\S+\.md`).FindAllString(first, -1))
}

// The tests on real servers run the rules of operations.md.
func TestGuideHasTheTestedACL(t *testing.T) {
	t.Parallel()
	tested := strings.ReplaceAll(readDocument(t, "docs/operations.md").text, "app:", "lock:")
	rules := regexp.MustCompile(`(?m)^ACL SETUSER .*\n`).FindAllString(readDocument(t, "docs/production.md").text, -1)
	require.Len(t, rules, 2)
	for _, rule := range rules {
		assert.Contains(t, tested, rule, "operations.md lacks %s", rule)
	}
}

func TestGuideToProductionHasTheSameCodeInBothLanguages(t *testing.T) {
	t.Parallel()
	comment := regexp.MustCompile(` +// .*`) // comments are translated
	code := func(path string) (found []string) {
		for _, b := range readDocument(t, path).blocks("go", "sh", "") {
			found = append(found, comment.ReplaceAllString(b.code, ""))
		}
		return found
	}
	require.Equal(t, code("docs/production.md"), code("docs/zh-CN/production.md"))
}
