//go:build extras && unix

package module

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The make of macOS always passes only -c to the shell.
func TestRecipeStopsAtAFailureWithoutShellFlags(t *testing.T) {
	cmd := exec.Command("make", "-C", "../..", "-f", "Makefile", "-f", "-", ".SHELLFLAGS=-c", "probe")
	cmd.Stdin = strings.NewReader("probe:\n\t@echo started; false | cat; true\n")
	out, err := cmd.CombinedOutput()
	require.Contains(t, string(out), "started")
	require.Error(t, err)
}
