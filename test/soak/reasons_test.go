//go:build unix

package soak

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// reasons is a test that repeats its failures at its very end. A failed run also prints the
// verdict, the faults and the logs of the servers, which would bury the reason.
type reasons struct {
	testing.TB
	mu    sync.Mutex // guards texts
	texts []string
}

// withReasonsLast must come before all that registers a clean-up, since those run in reverse order.
func withReasonsLast(t testing.TB) testing.TB {
	r := &reasons{TB: t}
	t.Cleanup(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.texts) > 0 {
			t.Logf("why the run has failed:\n%s", strings.Join(r.texts, "\n"))
		}
	})
	return r
}

func (r *reasons) Error(args ...any) {
	r.Helper()
	text := strings.TrimSuffix(fmt.Sprintln(args...), "\n")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.texts = append(r.texts, text)
	r.TB.Error(text)
}

func (r *reasons) Errorf(format string, args ...any) {
	r.Helper()
	r.Error(fmt.Sprintf(format, args...))
}

func (r *reasons) Fatal(args ...any) {
	r.Helper()
	r.Error(args...)
	r.FailNow()
}

func (r *reasons) Fatalf(format string, args ...any) {
	r.Helper()
	r.Fatal(fmt.Sprintf(format, args...))
}

// transcript stands for a test, and keeps what that test would print.
type transcript struct {
	testing.TB
	lines    []string
	cleanUps []func()
	stopped  bool
}

func (s *transcript) Cleanup(f func())  { s.cleanUps = append(s.cleanUps, f) }
func (s *transcript) Error(args ...any) { s.lines = append(s.lines, fmt.Sprint(args...)) }
func (s *transcript) FailNow()          { s.stopped = true }

func (s *transcript) Logf(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

func TestReasonOfAFailureIsPrintedLast(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run   func(testing.TB)
		last  string
		stops bool
	}{
		"no failure":   {func(testing.TB) {}, "^a server's log$", false},
		"a check":      {func(t testing.TB) { t.Errorf("left behind: %q", "plain") }, `failed:\nleft behind: "plain"$`, false},
		"an assertion": {func(t testing.TB) { assert.Fail(t, "nobody passes") }, "(?s)failed:.*nobody passes", false},
		"an early end": {func(t testing.TB) { t.Fatalf("no %s", "master") }, "failed:\nno master$", true},
		"a clean-up":   {func(t testing.TB) { t.Error("first"); t.Cleanup(func() { t.Error("second") }) }, "failed:\nfirst\nsecond$", false},
	} {
		printed := &transcript{TB: t}
		run := withReasonsLast(printed)
		run.Cleanup(func() { run.Logf("a server's log") })
		c.run(run)
		for _, cleanUp := range slices.Backward(printed.cleanUps) {
			cleanUp()
		}
		require.Regexp(t, c.last, printed.lines[len(printed.lines)-1], name)
		require.Equal(t, c.stops, printed.stopped, name)
	}
}
