//go:build extras && unix

package module

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// ciProject has the real scripts of CI. Each target only writes its name into the file "made". The
// target $BROKEN fails, and the target $SLOW first sleeps.
const ciProject = `
git init -q
mkdir -p .ci scripts
cp "$SCRIPTS/../.ci/run" .ci
cp "$SCRIPTS/stages.sh" scripts
echo '#!/bin/sh' | tee scripts/setup.sh scripts/lint.sh >scripts/vulncheck.sh
chmod +x scripts/*
echo 'test .DEFAULT: ; @[ $@ != "$(SLOW)" ] || sleep 60; echo $@ >>made; [ $@ != "$(BROKEN)" ]' >Makefile
printf 'Makefile: ;\n.PHONY: test\n' >>Makefile
`

func newCIProject(t *testing.T) project {
	t.Helper()
	size.NotShort(t)
	p := project(t.TempDir())
	p.run(t, ciProject)
	return p
}

func TestOnlyAPlainRunOfCIEndsAtARedEarlyVerdict(t *testing.T) {
	t.Parallel()
	const early = "api lint-source test example"
	const all = early + " docs test-system test-virtual test-alone"
	for _, tt := range []struct{ command, made, failed string }{
		{".ci/run", all, ""},
		{"BROKEN=api .ci/run", early, "checks"},
		{"BROKEN=test .ci/run", early, "smoke"},
		{"BROKEN=docs .ci/run", all, "docs"},
		{"BROKEN=test-virtual .ci/run", all, "repeat"},
		{"BROKEN=lint-go .ci/run", all, "lint"},
		{"BROKEN=test-race .ci/run", all, "race"},
		{"BROKEN=test-system .ci/run", all, "system"},
		{"BROKEN=test-race .ci/run race", "", "race"},
		{"BROKEN=build .ci/run", "", "preparation"},
		{"BROKEN=api .ci/run checks smoke alone", early + " test-alone", "checks"},
	} {
		t.Run(tt.command, func(t *testing.T) {
			t.Parallel()
			p := newCIProject(t)
			said, err := p.try(t, tt.command)
			if tt.failed == "" {
				require.NoError(t, err, said)
				require.Contains(t, said, "early verdict: passed")
			} else {
				require.Error(t, err, said)
				require.Contains(t, said, "stage "+tt.failed+": FAILED")
			}
			const unordered = "build|lint-go|test-race"
			require.Equal(t, tt.made, p.run(t, "sed -E '/^("+unordered+")$/d' made | xargs"))
		})
	}
}

func TestRedEarlyVerdictStopsTheLinter(t *testing.T) {
	t.Parallel()
	p := newCIProject(t)
	// All processes inherit descriptor 9, so try returns only when the last process has ended.
	said, err := p.try(t, "BROKEN=test SLOW=lint-go .ci/run 9>&1")
	require.Error(t, err, said)
	require.Contains(t, said, "early verdict: FAILED")
	require.NotContains(t, p.run(t, "cat made"), "lint-go")
}

func TestChangedTestsAreThoseSinceTheGivenCommitOrInTheLastCommit(t *testing.T) {
	t.Parallel()
	p := newCIProject(t)
	const commit = "git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a; git rev-parse HEAD"
	parent, head := p.run(t, commit), p.run(t, commit)
	for given, want := range map[string]string{head: head, "": parent, strings.Repeat("0", len(head)): parent} {
		require.Contains(t, p.run(t, "REPEAT_SINCE="+given+" .ci/run repeat"), "make test-virtual SINCE="+want+" ")
	}
}

func TestWorkflowsRunEachStageOfCI(t *testing.T) {
	t.Parallel()
	const root = project("../..")
	for list, workflow := range map[string]string{"usual": "ci.yml", "scheduled": "scheduled.yml"} {
		stages := regexp.MustCompile(list + `=\(([^)]+)\)`).FindStringSubmatch(root.run(t, "cat .ci/run"))
		require.NotNil(t, stages, list)
		jobs := root.run(t, "sed -n '/ stages:/,/runs-on:/s/^ *- //p' .github/workflows/"+workflow)
		require.ElementsMatch(t, strings.Fields(stages[1]), strings.Fields(jobs), workflow)
	}
}
