package docs_test

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

// module is a module whose packages the code in the documents can use without importing them.
type module struct {
	dir      string
	word     string   // is in the code that needs this module
	packages []string // as in an import, without quotes
}

var modules = []module{
	{"observe/prometheus", "prometheus.NewGauge", []string{
		"github.com/prometheus/client_golang/prometheus", "github.com/redlatch/redlatch/leader",
		"github.com/redlatch/redlatch/periodic", "lockmetrics github.com/redlatch/redlatch/observe/prometheus",
	}},
	{"observe/prometheus", "lockmetrics.", []string{"lockmetrics github.com/redlatch/redlatch/observe/prometheus"}},
	{"adapters/gocron", "gocron.", []string{
		"lockcron github.com/redlatch/redlatch/adapters/gocron", "github.com/go-co-op/gocron/v2",
	}},
	{"adapters/goredis", "goredis.", []string{
		"github.com/redlatch/redlatch/adapters/goredis", "redis github.com/redis/go-redis/v9",
	}},
	{"test/thirdparty", "CRON_TZ", []string{"cron github.com/robfig/cron/v3", "github.com/redlatch/redlatch/periodic"}},
	{"test/thirdparty", "redis.Nil", []string{"redis github.com/redis/go-redis/v9", "github.com/redlatch/redlatch/flight"}},
	{"test/thirdparty", "*gin.Context", []string{"github.com/gin-gonic/gin"}},
	{"test/thirdparty", "func sellWith", []string{
		"github.com/redlatch/redlatch/adapters/gormgate", "gorm.io/gorm", "github.com/redlatch/redlatch/sqltx",
	}},
	{".", "", []string{
		"golang.org/x/sync/errgroup",
		"github.com/redlatch/redlatch/codec",
		"github.com/redlatch/redlatch/countdown",
		"github.com/redlatch/redlatch/embedded",
		"github.com/redlatch/redlatch/fairlock",
		"github.com/redlatch/redlatch/fencedlock",
		"github.com/redlatch/redlatch/fencedlock/gate",
		"github.com/redlatch/redlatch/fencedlock/gate/sqlgate",
		"github.com/redlatch/redlatch/flight",
		"github.com/redlatch/redlatch/leader",
		"github.com/redlatch/redlatch/maplock",
		"github.com/redlatch/redlatch/multilock",
		"github.com/redlatch/redlatch/multilock/grouped",
		"github.com/redlatch/redlatch/redlatchtest",
		"github.com/redlatch/redlatch/rwlock",
		"github.com/redlatch/redlatch/semaphore",
		"github.com/redlatch/redlatch/sqltx",
	}},
}

// common are the packages that all modules know.
var common = []string{
	"context", "crypto/rand", "crypto/tls", "crypto/x509", "database/sql", "errors", "fmt", "log", "log/slog",
	"os", "os/signal", "slices", "sync", "sync/atomic", "syscall", "testing", "testing/synctest", "time",
	"github.com/redlatch/redlatch",
	"github.com/redlatch/redlatch/config",
	"github.com/redlatch/redlatch/rlock",
}

// known is what the code may use without saying where it comes from.
const known = `
var (
	ctx      context.Context
	cfg      config.Config
	client   *redlatch.Client
	lock     *rlock.Lock
	hold     *redlatch.Hold
	registry interface{ MustRegister(...any) }
	db       *sql.DB
	tx       *sql.Tx
	orders   []string
	ship     func(ctx context.Context, id string) error
	pack     func(ctx context.Context) error
	report   func(ctx context.Context) error
	bill     func(ctx context.Context) error
)
`

func TestGoCodeInTheDocsCompiles(t *testing.T) {
	t.Parallel()
	code := make(map[string][]string) // files by the word of the module that they need
	for _, d := range documents(t) {
		if slices.Contains(taskPages, d.path) {
			continue // these blocks use each other, and their tested copies are compiled
		}
		for _, b := range d.blocks("go") {
			if slices.Contains(portPages, d.path) && strings.Contains(testedPorts(t), b.code) {
				continue // and so do these
			}
			m := modules[slices.IndexFunc(modules, func(m module) bool { return strings.Contains(b.code, m.word) })]
			code[m.word] = append(code[m.word], m.program(d, b))
		}
	}
	for _, m := range modules {
		require.NotEmpty(t, code[m.word], m.dir)
		fset := token.NewFileSet()
		check := types.Config{Importer: importer.ForCompiler(fset, "gc", m.compiled(t)), Error: func(err error) {
			// An import or a variable that is not used is none of the reader's concern.
			if fault := (types.Error{}); !errors.As(err, &fault) || !fault.Soft {
				t.Error(err)
			}
		}}
		for _, text := range code[m.word] {
			file, err := parser.ParseFile(fset, "", text, parser.SkipObjectResolution)
			require.NoError(t, err)
			_, _ = check.Check("docs", fset, []*ast.File{file}, nil)
		}
	}
}

// program completes a block to a file. Faults are reported with the document's lines.
func (m module) program(d document, b block) string {
	shown, body := cutImports(b.code)
	code := fmt.Sprintf("//line %s:%d\n%s", d.path, b.line+strings.Count(shown, "\n"), body)
	switch first, _, _ := strings.Cut(body, " "); first {
	case "package":
		return code
	case "func", "type":
	default:
		code = "func _() error {\n" + code + "return nil\n}\n"
	}
	var imports strings.Builder
	for _, path := range slices.Concat(m.packages, common) {
		name, path := cutName(path)
		if !strings.Contains(shown, `"`+path+`"`) {
			fmt.Fprintf(&imports, "import %s %q\n", name, path)
		}
	}
	return "package docs\n\n" + imports.String() + shown + known + code
}

// cutImports separates the imports at the start of a block from its code. An empty line ends them.
func cutImports(code string) (imports, body string) {
	if !strings.HasPrefix(code, "import ") {
		return "", code
	}
	imports, body, _ = strings.Cut(code, "\n\n")
	return imports + "\n\n", body
}

// cutName separates the name of an import, which can be empty, from its path.
func cutName(spec string) (name, path string) {
	if name, path, ok := strings.Cut(spec, " "); ok {
		return name, path
	}
	return "", spec
}

// compiled finds the packages in the cache of the go command.
func (m module) compiled(t *testing.T) importer.Lookup {
	t.Helper()
	size.NotShort(t)
	list := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}")
	for _, path := range slices.Concat(m.packages, common) {
		_, path = cutName(path)
		list.Args = append(list.Args, path)
	}
	list.Dir, list.Stderr = filepath.Join(root, m.dir), t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	files := make(map[string]string)
	for line := range bytes.Lines(out) {
		name, file, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
		files[name] = file
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}
