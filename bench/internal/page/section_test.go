package page

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSectionReplacesOnlyItself(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	for _, write := range [][2]string{{"fleet", "old"}, {"fleet-sharded", "other"}, {"fleet", "new"}} {
		require.NoError(t, WriteSection(folder, write[0], write[1]))
	}
	text, err := os.ReadFile(filepath.Join(folder, Details))
	require.NoError(t, err)
	require.Equal(t, "<!-- begin fleet -->\n\nnew\n\n<!-- end fleet -->\n"+
		"<!-- begin fleet-sharded -->\n\nother\n\n<!-- end fleet-sharded -->\n", string(text))
}

func TestSectionWithoutAnEndIsRefused(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	require.NoError(t, WriteSection(folder, "fleet", "old"))
	require.NoError(t, os.WriteFile(filepath.Join(folder, Details), []byte("<!-- begin fleet -->\nprose\n"), 0o600))
	require.ErrorContains(t, WriteSection(folder, "fleet", "new"), "<!-- end fleet -->")
}

func TestHeadlineAndDetailsGoToTheirOwnPages(t *testing.T) {
	t.Parallel()
	root, section := t.TempDir(), "fast\n<!-- details -->\nhow\n"
	require.NoError(t, WriteSection(root, "fleet", section))
	for page, want := range map[string]string{Headlines: "fast", Details: "how"} {
		text, err := os.ReadFile(filepath.Join(root, page))
		require.NoError(t, err)
		require.Equal(t, "<!-- begin fleet -->\n\n"+want+"\n\n<!-- end fleet -->\n", string(text))
	}
	require.NoError(t, CheckSection(root, section))
	require.ErrorContains(t, CheckSection(root, "slow\n<!-- details -->\nhow\n"), Headlines)
	require.ErrorContains(t, CheckSection(root, "fast\n<!-- details -->\nwhy\n"), Details)
}
