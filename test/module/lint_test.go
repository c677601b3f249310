//go:build extras

package module

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// lintedProject has the real script and the real linter. In each module, the only finding is
// excused by the text of its line, which the linter must read from the file. TMPDIR keeps these
// runs from waiting for the linter's lock, which a run on the real project may hold.
const lintedProject = `
export TMPDIR=$PWD XDG_CACHE_HOME=$PWD/cache GOCACHE=$(go env GOCACHE)
mkdir -p first/scripts first/tools first/.build
cd first
cp "$SCRIPTS/lint.sh" scripts
ln -s "$SCRIPTS"/../.build/golangci-lint-* .build
for folder in . tools; do
  printf 'module example.com/m%s\ngo 1.26.0\n' "${folder#.}" >$folder/go.mod
  printf 'package p\nfunc F() error {\ndefer F()\nreturn nil\n}\n' >$folder/p.go
done
cat >.golangci.yml <<'END'
version: "2"
linters:
  default: none
  enable: [errcheck]
  exclusions: {rules: [{linters: [errcheck], source: ^defer F}]}
END
scripts/lint.sh run
`

func TestLinterJudgesOnlyTheFilesOfItsCheckout(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	linters, err := filepath.Glob("../../.build/golangci-lint-*/bin/golangci-lint")
	require.NoError(t, err)
	require.NotEmpty(t, linters, "golangci-lint is missing: run scripts/lint.sh install")

	const move = "cd ..; mv first second; cd second\n"
	project(t.TempDir()).run(t, lintedProject+move+"scripts/lint.sh run")

	said, err := project(t.TempDir()).try(t, lintedProject+move+"printf 'func G() {\nF()\n}\n' >>p.go; scripts/lint.sh run")
	require.Error(t, err, said)
	require.Contains(t, said, "p.go:7:2: Error return value is not checked")
	require.NotContains(t, said, "first/")
}
