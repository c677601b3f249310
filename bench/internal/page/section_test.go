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
	text, err := os.ReadFile(filepath.Join(folder, File))
	require.NoError(t, err)
	require.Equal(t, "<!-- begin fleet -->\n\nnew\n\n<!-- end fleet -->\n"+
		"<!-- begin fleet-sharded -->\n\nother\n\n<!-- end fleet-sharded -->\n", string(text))
}

func TestSectionWithoutAnEndIsRefused(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, File), []byte("<!-- begin fleet -->\nprose\n"), 0o600))
	require.ErrorContains(t, WriteSection(folder, "fleet", "new"), "<!-- end fleet -->")
}
