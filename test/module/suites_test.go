//go:build extras && unix

package module

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// suitesProject has the real scripts, and a test in each folder. Only user and test/load import
// base.
const suitesProject = `
git init -q -b main
mkdir scripts
cp "$SCRIPTS/suites.sh" "$SCRIPTS/check.sh" scripts
for folder in base user other test/faults test/load test/soak observe/new observe/new/test; do
  mkdir -p $folder
  echo 'package p' >$folder/p.go
  printf 'package p\nimport "testing"\nfunc TestP(*testing.T) {}\n' >$folder/p_test.go
done
echo 'import _ "github.com/redlatch/redlatch/base"' | tee -a user/p.go >>test/load/p.go
printf 'module github.com/redlatch/redlatch\ngo 1.26.0\n' >go.mod
printf 'module github.com/redlatch/redlatch/observe/new\ngo 1.26.0\n' >observe/new/go.mod
git add .
git -c user.name=a -c user.email=a@example.com commit -q -m a
`

func newSuitesProject(t *testing.T) project {
	t.Helper()
	size.NotShort(t)
	p := project(t.TempDir())
	p.run(t, suitesProject)
	return p
}

func TestFolderDecidesTheSuiteOfANewPackage(t *testing.T) {
	t.Parallel()
	p := newSuitesProject(t)
	for suite, want := range map[string]string{
		"race":   ". /base /other /test/faults /user\nobserve/new /observe/new",
		"system": ". /test/load\nobserve/new /observe/new/test",
		"alone":  ". /test/soak",
	} {
		require.Equal(t, want, p.run(t, "scripts/suites.sh "+suite+" | sed 's|"+module+"||g'"), suite)
	}
	said, err := p.try(t, "scripts/suites.sh smoke")
	require.Error(t, err, said)
}

func TestCheckTestsTheChangedPackagesAndTheirDependents(t *testing.T) {
	t.Parallel()
	// With the same flags and without cgo, the standard library need not be built again.
	check := "; GOFLAGS='" + os.Getenv("GOFLAGS") + "' CGO_ENABLED=0 TAGS=extras WITH_RACE= scripts/check.sh"
	const commit = "; git -c user.name=a -c user.email=a@example.com commit -q -am b"
	passed := regexp.MustCompile(`(?m)^ok\s+` + regexp.QuoteMeta(module) + `/(\S+)`)
	for change, want := range map[string][]string{
		"echo >>base/p.go":                 {"base", "user"},
		"echo >>base/p_test.go":            {"base"},
		"mkdir base/lua; echo >base/lua/a": {"base", "user"},
		"echo >>test/load/p_test.go":       {"test/load"},
		"echo >>observe/new/p.go":          {"observe/new"},
		"echo >>other/p.go" + commit:       {"other"},
	} {
		var tested []string
		for _, match := range passed.FindAllStringSubmatch(newSuitesProject(t).run(t, change+check), -1) {
			tested = append(tested, match[1])
		}
		require.Equal(t, want, tested, change)
	}
	for change, want := range map[string]string{
		`echo 'func TestQ(t *testing.T) { t.Fail() }' >>user/p_test.go`: "FAIL: TestQ",
		`echo 'func F(a int) { a = a }' >>other/p.go`:                   "self-assignment",
	} {
		said, err := newSuitesProject(t).try(t, change+check)
		require.Error(t, err, said)
		require.Contains(t, said, want)
	}
}
