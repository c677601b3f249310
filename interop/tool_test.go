package interop

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// toolTopics are about the program redlatch. It has the redisson.yaml of the Java client.
func toolTopics() (topics []topic) {
	for _, k := range []kind{plain, fair, write, fenced} {
		topics = append(topics, about(k, "the tool shows the owners and frees the lock", toolFrees))
	}
	return append(topics, about(read, "the tool shows readers of both languages", toolShowsReaders))
}

// tool runs the program redlatch.
type tool struct {
	*testing.T
	program, file string
}

var buildTool = sync.OnceValues(func() (string, error) {
	program, err := filepath.Abs("../.build/redlatch") // make lint has linked it already
	if err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-o", program, "../cmd/redlatch")
	build.Stderr = os.Stderr
	return program, build.Run()
})

func newTool(t *testing.T, f *fixture) tool {
	t.Helper()
	program, err := buildTool()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "redisson.yaml")
	require.NoError(t, os.WriteFile(file, []byte(f.javaYAML()), 0o600))
	return tool{t, program, file}
}

func (tl tool) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(tl.Context(), 4*patience) // a watch lasts for several steps
	tl.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, tl.program, args...)
	cmd.Env = append(os.Environ(), "REDLATCH_CONFIG="+tl.file)
	return cmd
}

// prints runs a command that must succeed, and returns its output.
func (tl tool) prints(args ...string) string {
	tl.Helper()
	out, err := tl.command(args...).Output()
	require.NoError(tl, err, "%q printed %s", args, out)
	return string(out)
}

// watch runs "redlatch watch". The function waits for a line with all the words.
func (tl tool) watch(name string) (says func(words ...string)) {
	tl.Helper()
	cmd := tl.command("watch", name)
	out, err := cmd.StdoutPipe()
	require.NoError(tl, err)
	require.NoError(tl, cmd.Start())
	tl.Cleanup(func() {
		assert.NoError(tl, cmd.Process.Signal(os.Interrupt))
		_ = cmd.Wait() // it was interrupted
	})
	var printed strings.Builder
	lines := bufio.NewScanner(io.TeeReader(out, &printed))
	return func(words ...string) {
		tl.Helper()
		for lines.Scan() {
			if hasAll(lines.Text(), words) {
				return
			}
		}
		require.Fail(tl, "the watch has ended", "without %q; it printed:\n%s", words, printed.String())
	}
}

func hasAll(text string, words []string) bool {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

// toolFrees: the first owner holds the lock, and the second one waits for it until the tool frees
// it.
func toolFrees(t *testing.T, p pair) {
	tl := newTool(t, p.fixture)
	holder, waiter := strings.TrimSuffix(p.first.field(), p.kind.suffix), strings.TrimSuffix(p.second.field(), p.kind.suffix)
	acquire(t, p.first)
	acquired := p.startWaiting(t, p.second)

	waits := `"queued":0,"listening":1`
	if p.kind.name == fair.name {
		waits = `"queued":1`
	}
	for _, list := range []string{tl.prints("ls", "--json"), tl.prints("top", "--json", "--for", "300ms")} {
		for _, words := range []string{`"name":"` + p.name + `","kind":"` + p.kind.name + `"`, `"owner":"` + holder + `"`, waits} {
			require.Contains(t, list, words)
		}
	}
	details := tl.prints("inspect", p.name)
	require.Contains(t, details, holder)
	require.Contains(t, details, "unless it is renewed")
	if p.goFirst {
		require.Regexp(t, holder+"\n +1 hold.*, Go process \\S+/\\S+ at 127.0.0.1", details)
	} else {
		require.Contains(t, details, holder+" is probably a thread of a Java service")
		require.NotContains(t, details, "sentinel-")
	}
	if p.kind.name == fair.name {
		require.Regexp(t, "waiter 1 +"+waiter+"\n +listening\\b", details)
	}

	says := tl.watch(p.name)
	says("held ", holder)
	require.Contains(t, tl.prints("unlock", "--force", p.name), "freed "+p.name+", which was held by "+holder)
	if p.kind.name != fair.name || len(p.masters) == 1 { // the next waiter's channel can't be found on a cluster
		says("message ", "{"+p.name+"}")
	}
	says("released ", holder)
	says("acquired ", waiter)
	requireWoken(t, acquired)
	require.ErrorIs(t, p.first.unlock(bounded(t)), errNotHeld)
	release(t, p.second)
	p.requireNothingLeft(t)
}

func toolShowsReaders(t *testing.T, p pair) {
	acquire(t, p.first)
	acquire(t, p.second)
	details := newTool(t, p.fixture).prints("inspect", p.name)
	require.Regexp(t, p.first.field()+"\n +1 hold", details)
	require.Regexp(t, p.second.field()+"\n +1 hold", details)
	release(t, p.first, p.second)
}
