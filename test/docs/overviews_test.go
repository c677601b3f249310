package docs_test

import (
	"cmp"
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// firstScreen is how many lines of an overview a reader sees without scrolling.
const firstScreen = 25

// Most users meet a package by its API reference, and look for the usual call there.
func TestOverviewsShowCodeOnTheirFirstScreen(t *testing.T) {
	t.Parallel()
	for _, o := range overviews(t) {
		showsCall := slices.ContainsFunc(o.code(), func(b block) bool {
			return b.line-o.line < firstScreen && strings.Contains(b.code, o.name+".")
		})
		assert.True(t, showsCall, "%s: the first %d lines of the overview show no Go code with an assignment that uses package %s",
			o.file, firstScreen, o.name)
	}
}

// assumptions are what the code of an overview uses without showing it, beside its own package,
// the common packages and the known variables.
type assumptions struct {
	packages []string // as in module.packages
	declared string
}

const (
	corePath = "github.com/redlatch/redlatch"
	workFunc = " func(context.Context) error"
)

// assumed has the assumptions by the folder of the package.
var assumed = map[string]assumptions{
	".":                {[]string{"golang.org/x/sync/errgroup"}, "var nightly *rlock.Lock; var err error"},
	"adapters/gocron":  {[]string{"cron github.com/go-co-op/gocron/v2"}, "var scheduler cron.Scheduler"},
	"adapters/goredis": {[]string{"redis github.com/redis/go-redis/v9"}, "var rdb *redis.Client"},
	"adapters/gormgate": {
		[]string{"gorm.io/gorm", corePath + "/sqltx", corePath + "/fencedlock/gate/sqlgate"},
		"var gormDB *gorm.DB; type Stock struct{}",
	},
	"adapters/pgxgate": {
		[]string{"github.com/jackc/pgx/v5", "github.com/jackc/pgx/v5/pgxpool", corePath + "/sqltx", corePath + "/fencedlock/gate/sqlgate"},
		"var pool *pgxpool.Pool",
	},
	"adapters/rueidis": {
		[]string{"github.com/redis/rueidis"}, "var rdb rueidis.Client; var options rueidis.ClientOption",
	},
	"codec":                     {[]string{corePath + "/maplock"}, "var checkOut" + workFunc},
	"fairlock":                  {nil, "var export" + workFunc},
	"fencedlock":                {nil, "var upload func(context.Context, int64) error"},
	"fencedlock/gate":           {nil, "var token int64; var write" + workFunc},
	"fencedlock/gate/redisgate": {[]string{"github.com/redis/rueidis"}, "var rdb rueidis.Client"},
	"flight": {nil, `type Price int; var sku string
		var get func(context.Context) (Price, bool, error); var build func(context.Context) (Price, error)`},
	"maplock":           {[]string{corePath + "/codec"}, "var checkOut" + workFunc},
	"multilock":         {nil, "var a, b, c *redlatch.Client; var transfer" + workFunc},
	"multilock/grouped": {nil, "var book" + workFunc},
	"redlatchtest": {
		[]string{"github.com/stretchr/testify/require"},
		"var NewShop func(*redlatch.Client) interface{ Ship(context.Context, string) error }",
	},
	"rwlock":    {nil, "var readPrices, changePrices" + workFunc},
	"semaphore": {nil, "var export" + workFunc},
	"sqltx": {
		[]string{corePath + "/fencedlock/gate/sqlgate"},
		"var sqlDB *sql.DB; var from, to, amount int64; var transfer func(context.Context, *sql.Tx, ...int64) error",
	},
}

// compiledIn names another module for the code of a package whose own module lacks the dependencies
// of the locks.
var compiledIn = map[string]string{"adapters/gormgate": "test/thirdparty", "adapters/pgxgate": "test/thirdparty"}

func TestCodeOfOverviewsCompiles(t *testing.T) {
	t.Parallel()
	packages, programs := make(map[string][]string), make(map[string][]string) // by the module's folder
	for _, o := range overviews(t) {
		dir := path.Dir(o.file)
		m := module{dir: cmp.Or(compiledIn[dir], moduleOf(o.file)), packages: o.imports()}
		packages[m.dir] = append(packages[m.dir], m.packages...)
		for _, b := range o.code() {
			program := m.program(document{path: o.file}, b) + assumed[dir].declared
			programs[m.dir] = append(programs[m.dir], program)
		}
	}
	for dir, texts := range programs {
		fset := token.NewFileSet()
		lookup := module{dir: dir, packages: packages[dir]}.compiled(t)
		check := types.Config{Importer: importer.ForCompiler(fset, "gc", lookup), Error: func(err error) {
			// An import or a variable that is not used is none of the reader's concern.
			if fault := (types.Error{}); !errors.As(err, &fault) || !fault.Soft {
				t.Error(err)
			}
		}}
		for _, text := range texts {
			file, err := parser.ParseFile(fset, "", text, parser.SkipObjectResolution)
			require.NoError(t, err)
			_, _ = check.Check("docs", fset, []*ast.File{file}, nil)
		}
	}
}

// overview is the comment of a package.
type overview struct {
	name string // of the package
	file string // from the root of the repository
	line int    // where the comment begins
	text string // without the slashes
}

// notCalled matches the folders that have no packages for applications.
var notCalled = regexp.MustCompile(`^(?:bench|cmd|examples|interop|test|tools)$|(?:^|/)(?:internal|testdata|\.\w.*)$`)

// overviews are those of all packages that applications call, in all modules. A package is exempt
// if its overview begins by saying that applications do not need it.
func overviews(t *testing.T) []overview {
	t.Helper()
	var found []overview
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if notCalled.MatchString(dir) {
			return fs.SkipDir
		}
		o := readOverview(t, dir)
		exempt := strings.HasPrefix(o.text, "Package "+o.name+" is not needed by applications.")
		if o.name != "" && o.name != "main" && !exempt {
			found = append(found, o)
		}
		return nil
	}))
	for dir := range assumed {
		require.True(t, slices.ContainsFunc(found, func(o overview) bool { return path.Dir(o.file) == dir }),
			"no package was found in %s", dir)
	}
	return found
}

// readOverview returns an overview without a name if the folder has no package, and without a text
// if the package has no comment.
func readOverview(t *testing.T, dir string) overview {
	t.Helper()
	files, err := fs.Glob(os.DirFS(root), path.Join(dir, "*.go"))
	require.NoError(t, err)
	var bare overview
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		fset := token.NewFileSet()
		parsed, err := parser.ParseFile(fset, filepath.Join(root, file), nil, parser.PackageClauseOnly|parser.ParseComments)
		require.NoError(t, err)
		if parsed.Doc != nil {
			return overview{parsed.Name.Name, file, fset.Position(parsed.Doc.Pos()).Line, parsed.Doc.Text()}
		}
		bare = overview{name: parsed.Name.Name, file: file}
	}
	return bare
}

var (
	// indented matches a block of a comment, which gofmt indents by a tab.
	indented = regexp.MustCompile(`(?m)^\t.*\n(?:\n?\t.*\n)*`)
	// assignment tells Go from the other blocks: SQL, formulas, tables and drawings.
	assignment = regexp.MustCompile(` := |\berr = `)
	// decoration matches the indentation of a line, and the ellipsis that stands for omitted code.
	decoration = regexp.MustCompile(`(?m)^\t(?:\t*…$)?`)
)

// code returns the blocks of Go code, with their lines in the file.
func (o overview) code() []block {
	var found []block
	for _, at := range indented.FindAllStringIndex(o.text, -1) {
		if code := o.text[at[0]:at[1]]; assignment.MatchString(code) {
			line := o.line + strings.Count(o.text[:at[0]], "\n")
			found = append(found, block{"go", line, decoration.ReplaceAllString(code, "")})
		}
	}
	return found
}

// imports returns the packages that the code needs beside the common packages.
func (o overview) imports() []string {
	dir := path.Dir(o.file)
	if own := path.Join(corePath, dir); !slices.Contains(common, own) {
		return append([]string{own}, assumed[dir].packages...)
	}
	return assumed[dir].packages
}
