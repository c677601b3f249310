package docs_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

var (
	inline = regexp.MustCompile("`(redlatch [^`]+)`")
	// assigned is a command whose output goes into a variable.
	assigned = regexp.MustCompile(`(?m)^\w+=\$\((.*)\).*`)
	target   = regexp.MustCompile(`(?m)^([a-z-]+):`)
)

// commands are the lines of the shell that a document shows, without comments.
func (d document) commands() []string {
	var found []string
	for _, b := range d.blocks("sh", "console", "") {
		found = append(found, strings.Split(assigned.ReplaceAllString(b.code, "$1"), "\n")...)
	}
	for _, match := range inline.FindAllStringSubmatch(d.prose(), -1) {
		found = append(found, strings.ReplaceAll(match[1], "\n", " "))
	}
	return found
}

// The command line is checked without running it: with --help, the tool only reads the flags. Where
// the text mentions a flag, its argument can be missing.
func TestCommandsInTheDocsAreUnderstood(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	tool, err := buildTool()
	require.NoError(t, err)
	makefiles := readDocument(t, "Makefile").text + readDocument(t, "scripts/long.mk").text
	var targets []string
	for _, match := range target.FindAllStringSubmatch(makefiles, -1) {
		targets = append(targets, match[1])
	}
	checked := 0
	for _, d := range documents(t) {
		for _, line := range d.commands() {
			words := strings.Fields(strings.TrimPrefix(line, "$ "))
			if end := slices.IndexFunc(words, func(w string) bool { return w == "--" || w == "|" || w[0] == '#' }); end >= 0 {
				words = words[:end]
			}
			if len(words) > 3 && strings.HasPrefix(line, "go run ./cmd/redlatch ") {
				words = words[2:]
			}
			switch {
			case len(words) < 2:
				continue
			case words[0] == "make":
				require.Contains(t, targets, words[1], "%s: %s", d.path, line)
			case strings.HasSuffix(words[0], "redlatch") && !strings.Contains(line, "…") && !strings.Contains(line, "["):
				out, err := exec.Command(tool, append(words[1:], "--help")...).CombinedOutput()
				require.True(t, err == nil || bytes.Contains(out, []byte(`invalid argument "--help"`)), "%s: %s\n%s", d.path, line, out)
			default:
				continue
			}
			checked++
		}
	}
	require.Greater(t, checked, 60)
}

// buildTool returns the path of the program. It is where make lint has built it, so that Go need
// not link it again.
var buildTool = sync.OnceValues(func() (string, error) {
	path, err := filepath.Abs(root + "/.build/redlatch")
	if err != nil {
		return "", err
	}
	if out, err := exec.Command("go", "build", "-o", path, root+"/cmd/redlatch").CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return path, nil
})

// What troubleshooting says about a sentence of the tool is of use only as long as the tool says
// it.
func TestTroubleshootingQuotesWhatTheToolSays(t *testing.T) {
	t.Parallel()
	var source strings.Builder
	tool := os.DirFS(root + "/cmd/redlatch")
	require.NoError(t, fs.WalkDir(tool, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(tool, path)
		source.Write(text)
		return err
	}))
	for _, file := range []string{
		"internal/replication/errors.go", "internal/fault/fault.go", "internal/lifetime/end.go", "internal/lifetime/limit.go", "internal/engine/loss.go",
		"internal/engine/unlock_force.go", "internal/session/eviction.go", "semaphore/hold.go", "fencedlock/gate/gate.go",
		"internal/conn/explain.go", "internal/conn/lookup.go", "internal/topology/dial.go", "internal/session/credit.go",
		"internal/conn/errors.go", "internal/engine/acquire_shared.go", "internal/topology/rights.go",
		"fencedlock/gate/sqlgate/errors.go", "internal/session/loss_cause.go", "internal/topology/alive_key.go",
		"internal/reqerr/reqerr.go", "internal/reentry/wait.go", "internal/longhold/stuck_waits.go", "internal/engine/acquire.go",
	} {
		errorTexts, err := os.ReadFile(root + "/" + file)
		require.NoError(t, err)
		source.Write(errorTexts)
	}
	quote := regexp.MustCompile(`"([A-Za-z][^"]+)"`)
	for _, path := range []string{"docs/troubleshooting.md", "docs/zh-CN/troubleshooting.md"} {
		quotes := quote.FindAllStringSubmatch(readDocument(t, path).prose(), -1)
		require.Greater(t, len(quotes), 9)
		for _, match := range quotes {
			require.Contains(t, source.String(), match[1], path)
		}
	}
}
