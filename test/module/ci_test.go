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
mkdir .ci scripts
cp "$SCRIPTS/../.ci/run" .ci
cp "$SCRIPTS/stages.sh" "$SCRIPTS/side-by-side.sh" scripts
echo '#!/bin/sh' | tee scripts/setup.sh >scripts/vulncheck.sh
chmod +x scripts/*
echo '.DEFAULT: ; @[ $@ != "$(SLOW)" ] || sleep 60; echo $@ >>made; [ $@ != "$(BROKEN)" ]' >Makefile
echo 'Makefile: ;' >>Makefile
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
	const early = "api check-source test example"
	const all = early + " docs test-suites test-root"
	for _, tt := range []struct{ command, made, failed string }{
		{".ci/run", all, ""},
		{"BROKEN=api .ci/run", early, "checks"},
		{"BROKEN=test .ci/run", early, "smoke"},
		{"BROKEN=docs .ci/run", all, "docs"},
		{"BROKEN=lint-go .ci/run", all, "lint"},
		{"BROKEN=check-contract .ci/run", all, "lint"},
		{"BROKEN=api .ci/run checks smoke alone", early + " test-root", "checks"},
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
			const unordered = "build-plain|setup|linter|check-contract|lint-go"
			require.Equal(t, tt.made, p.run(t, "grep -vxE '"+unordered+"' made | xargs"))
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
