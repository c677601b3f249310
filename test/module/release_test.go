//go:build extras

package module

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// smallProject has the real scripts and READMEs, a remote and an earlier release. Its targets only
// write files, because the real ones take minutes and have their own tests.
const smallProject = `
git init -q --bare remote
git init -q -b main project
cd project
git config user.name Maintainer
git config user.email maintainer@example.com
git remote add origin ../remote
mkdir -p scripts adapters/a observe/b
cp "$SCRIPTS/release.sh" "$SCRIPTS/pins.sh" scripts
cp "$SCRIPTS/../README.md" "$SCRIPTS/../README.zh-CN.md" .
core=github.com/redlatch/redlatch
printf 'module %s\ngo 1.26.0\n' $core >go.mod
echo 'package redlatch' >doc.go
for m in adapters/a observe/b; do
  printf 'module %s\ngo 1.26.0\nreplace %s => ../..\n' $core/$m $core >$m/go.mod
  printf 'package p\nimport _ "%s"\n' $core >$m/doc.go
done
echo /.build/ >.gitignore
printf '## v0.2.0\n\nNews.\n\n## v0.1.0\n\nThe first.\n' >CHANGELOG.md
cat >Makefile <<'END'
api-record: ; echo name >api.txt
upgrade: ; mkdir -p test/upgrade/testdata; echo data >test/upgrade/testdata/$(VERSION).jsonl; $(THEN)
END
git add .
git commit -qm first
git tag v0.1.0
`

// project is the folder of a repository.
type project string

func newProject(t *testing.T) project {
	t.Helper()
	size.NotShort(t)
	dir := t.TempDir()
	project(dir).run(t, smallProject)
	return project(filepath.Join(dir, "project"))
}

// try passes on few variables: in a hook of git, others would lead to the real repository.
func (p project) try(t *testing.T, script string) (string, error) {
	t.Helper()
	scripts, err := filepath.Abs("../../scripts")
	require.NoError(t, err)
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = string(p)
	cmd.Env = []string{"SCRIPTS=" + scripts, "GIT_CONFIG_GLOBAL=/dev/null", "GOPROXY=off", "GOWORK=off"}
	for _, name := range []string{"PATH", "HOME", "GOCACHE", "GOPATH"} {
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (p project) run(t *testing.T, script string) string {
	t.Helper()
	out, err := p.try(t, script)
	require.NoError(t, err, out)
	return out
}

func TestReleaseTagsAllModulesOnOneCommitAndPushesNothing(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	said := p.run(t, "git tag v0.2.0-rc.1; scripts/release.sh v0.2.0")
	require.Contains(t, said, "git push --atomic origin main v0.2.0 adapters/a/v0.2.0 observe/b/v0.2.0")
	require.Equal(t, "adapters/a/v0.2.0\nobserve/b/v0.2.0\nv0.2.0", p.run(t, "git tag --points-at main"))
	require.Equal(t, "Maintainer: release: publish v0.2.0", p.run(t, "git log --format='%an: %s' v0.1.0.."))
	require.Equal(t, "adapters/a/go.mod\nobserve/b/go.mod", p.run(t, "git grep -l 'redlatch v0.2.0$'"))
	require.Equal(t, "name\ndata", p.run(t, "cat api.txt test/upgrade/testdata/v0.2.0.jsonl"))
	require.Regexp(t, `^## v0.2.0 - \d{4}-\d\d-\d\d\n\nNews`, p.run(t, "cat CHANGELOG.md"))
	require.Empty(t, p.run(t, "git status --porcelain --ignored; git ls-remote origin"))
}

func TestEachReleaseNamesItsVersionInBothREADMEs(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	for _, version := range []string{"v0.98.0", "v0.99.0-rc.1"} {
		p.run(t, "printf '## "+version+"\\n\\nMore.\\n' >CHANGELOG.md; git commit -qam notes; scripts/release.sh "+version)
		require.Contains(t, p.run(t, "cat README.md"), "\nThe latest tagged version is "+version+".\n\n")
		require.Contains(t, p.run(t, "cat README.zh-CN.md"), "\n最新的版本标签是 "+version+"。\n\n")
		require.Equal(t, "1\t1\tREADME.md\n1\t1\tREADME.zh-CN.md", p.run(t, "git diff --numstat HEAD~ -- 'README*'"))
	}
}

func TestReleaseThatIsRefusedOrFailsChangesNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ before, version, then, says string }{
		"no version":       {says: "is not a version"},
		"no v":             {version: "0.2.0", says: "is not a version"},
		"a leading zero":   {version: "v0.02.0", says: "is not a version"},
		"another path":     {version: "v2.0.0", says: "end in /v2"},
		"released":         {version: "v0.1.0", says: "v0.1.0 already exists"},
		"older":            {version: "v0.1.0-rc.1", says: "older than v0.1.0"},
		"no section":       {version: "v0.3.0", says: "'## v0.3.0'"},
		"an empty section": {"echo '## v0.2.0' >CHANGELOG.md; git commit -qam empty", "v0.2.0", "", "is empty"},
		"another README":   {"echo >README.md; git commit -qam empty", "v0.2.0", "", "README.md must have one line"},
		"no translation":   {"echo >README.zh-CN.md; git commit -qam empty", "v0.2.0", "", "README.zh-CN.md must have one line"},
		"a nested tag":     {"git tag observe/b/v0.2.0", "v0.2.0", "", "observe/b/v0.2.0 already exists"},
		"a changed file":   {"echo >>doc.go", "v0.2.0", "", "M doc.go"},
		"a new file":       {"touch new.go", "v0.2.0", "", "?? new.go"},
		"no branch":        {"git switch -q --detach", "v0.2.0", "", "no branch"},
		"a step fails":     {"", "v0.2.0", "exit 7", "Error 7"},
		"no record":        {"", "v0.2.0", "rm -r test", "has not recorded"},
		"a tag fails":      {"git tag observe", "v0.2.0", "", "refs/tags/observe"},
		"the branch fails": {"touch .git/index.lock", "v0.2.0", "", "removed again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const state = "git show-ref --head; git status --porcelain --ignored; git diff"
			p := newProject(t)
			p.run(t, test.before)
			before := p.run(t, state)
			said, err := p.try(t, "THEN='"+test.then+"' scripts/release.sh "+test.version)
			require.Error(t, err, said)
			require.Contains(t, said, test.says)
			require.Equal(t, before, p.run(t, state))
		})
	}
}
