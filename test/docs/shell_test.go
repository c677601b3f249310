package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
)

// shell is an empty folder, in which the tool finds a server of its own.
type shell struct {
	t        *testing.T
	dir, url string
	client   *redlatch.Client
}

func newShell(t *testing.T) shell {
	server, client := fixture.StartServer(t)
	return shell{t, t.TempDir(), server.URL(), client}
}

// run checks the exit code of a script, and returns its output. Each of the recipe's own programs
// runs the commands in job.
func (s shell) run(script, job string, code int) string {
	s.t.Helper()
	tool, err := buildTool()
	require.NoError(s.t, err)
	const programs = `mkdir -p old
		for p in report.sh deploy.sh old/redlatch; do printf '#!/bin/sh\n%s\n' "$JOB" > $p; chmod +x $p; done
	`
	run := exec.CommandContext(s.t.Context(), "bash", "-c", programs+script)
	run.Dir = s.dir
	run.Env = append(os.Environ(), "PATH="+filepath.Dir(tool)+":"+os.Getenv("PATH"), "REDLATCH_REDIS="+s.url, "JOB="+job)
	out, err := run.CombinedOutput()
	require.Equal(s.t, code, run.ProcessState.ExitCode(), "%v\n%s", err, out)
	return string(out)
}

func TestRecipe_RunRepeatsAFailedJobUnlessItHasAMinimumHold(t *testing.T) {
	t.Parallel()
	s, plain := newShell(t), recipes(t, "tool", "sh", "./report.sh")[0]
	s.run(plain, "exit 3", 3)
	require.Contains(t, s.run(plain, "echo written", 0), "written")

	flags := regexp.MustCompile("-n [^`]*--hold-at-least [^`]*").FindString(readDocument(t, "docs/tool.md").text)
	cron := strings.Replace(plain, " -- ", " "+flags+" -- ", 1)
	s.run(cron, "exit 3", 3)
	require.NotContains(t, s.run(cron, "echo written", 0), "written")
}

func TestRecipe_PipelineReleasesItsLockAndKeepsTheExitCode(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, mode := range []string{"set +e\n", "set -e\n"} { // most pipelines stop at the first error
		for job, code := range map[string]int{"true": 0, "exit 3": 3, "redlatch unlock --force lock:deploy": 76} {
			s.run(mode+recipes(t, "tool", "sh", "./deploy.sh")[0], job, code)
			fixture.IsFree(t, rlock.New(s.client, "lock:deploy"))
		}
	}
}

func TestRecipe_UpgradeCheckFindsAnotherLock(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	const files = `printf 'singleServerConfig:\n  address: %s\n' $REDLATCH_REDIS | tee application.yml > old/application.yml
		echo '  database: 1' >> old/application.yml
	`
	check := files + recipes(t, "upgrading", "text", "upgrade-check")[0]
	require.Contains(t, s.run(check, `redlatch "$@"`, 75), "not acquired")
	require.Contains(t, s.run(check, `cd old && redlatch "$@"`, 0), "DIFFERENT LOCKS")
}

func TestRecipe_RaisedCounterGivesHigherTokens(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	words := strings.Fields(recipes(t, "troubleshooting", "text", "INCRBY")[0])
	require.Len(t, words, 3)
	server.Do(t, words[0], words[1], words[2])
	require.EqualValues(t, 1301, fixture.Take(t, fencedlock.New(client, "lock:order:1001")).Token())
}
