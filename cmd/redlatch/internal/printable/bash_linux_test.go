package printable_test

import (
	"os/exec"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Windows has no bash, and the bash 3.2 of macOS does not read \u.
func TestNamesReachTheTerminalAsPrintableTextThatBashReadsBack(t *testing.T) {
	for _, name := range nasty {
		text := printable.Text(name)
		for _, shown := range []string{text, printable.Line(name)} {
			for _, r := range shown {
				require.True(t, unicode.IsPrint(r), "%q shows %q", name, r)
			}
		}
		cmd := exec.Command("bash", "-c", "printf %s "+text)
		cmd.Env = []string{"LC_ALL=C.UTF-8"}
		back, err := cmd.Output()
		require.NoError(t, err)
		require.Equal(t, name, string(back), text)
	}
}
