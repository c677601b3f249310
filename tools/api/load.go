package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// listed is a package as go list prints it.
type listed struct {
	ImportPath, Name, Dir string
	GoFiles               []string
	ImportMap             map[string]string
	Standard              bool

	folder string // in the repository, or rootName
}

// notForUsers are the top folders whose packages others could import, but which promise nothing.
var notForUsers = []string{"pubsub", "interop", "test"}

// isForUsers reports whether the package's names are promises.
func (p *listed) isForUsers() bool {
	top, _, _ := strings.Cut(p.folder, "/")
	return p.Name != "main" && len(p.GoFiles) > 0 && !isInternal(p.ImportPath) && !slices.Contains(notForUsers, top)
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// module is a module of the repository.
type module struct {
	dir      string
	packages []*listed
	importer *importer
}

func (m *module) has(folder string) bool {
	return slices.ContainsFunc(m.packages, func(p *listed) bool { return p.folder == folder })
}

// loadModules looks for the modules, so that nobody has to remember to list a new one.
func loadModules(ctx context.Context, root string) (modules []*module, err error) {
	standard := map[string]*types.Package{"unsafe": types.Unsafe}
	err = fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && (entry.Name()[0] == '.' || entry.Name() == "testdata" || isInternal(path)):
			return fs.SkipDir
		case entry.Name() != "go.mod":
			return nil
		}
		m, err := loadModule(ctx, root, filepath.Join(root, filepath.Dir(path)), standard)
		modules = append(modules, m)
		return err
	})
	return modules, err
}

// loadModule reads only what has an API: benchmarks and linters have large dependencies.
func loadModule(ctx context.Context, root, dir string, standard map[string]*types.Package) (*module, error) {
	all, err := list(ctx, dir, "-find", "./...")
	if err != nil {
		return nil, err
	}
	m := &module{dir: dir}
	var wanted []string
	for _, p := range all {
		p.folder = filepath.ToSlash(strings.TrimPrefix(p.Dir, root+string(filepath.Separator)))
		if p.Dir == root {
			p.folder = rootName
		}
		if p.isForUsers() || isOfTool(p) {
			m.packages, wanted = append(m.packages, p), append(wanted, p.ImportPath)
		}
	}
	if len(wanted) == 0 {
		return m, nil
	}
	needed, err := list(ctx, dir, append([]string{"-deps"}, wanted...)...)
	if err != nil {
		return nil, err
	}
	m.importer = newImporter(needed, standard)
	return m, nil
}

func list(ctx context.Context, dir string, args ...string) (packages []*listed, err error) {
	cmd := goCommand(ctx, dir, append([]string{"list", "-json=ImportPath,Name,Dir,GoFiles,ImportMap,Standard"}, args...)...)
	cmd.Env = append(cmd.Env, "CGO_ENABLED=0") // the type checker reads Go only
	out, err := output(cmd)
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := new(listed)
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("read the packages of %s: %w", dir, err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

func goCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...) //nolint:gosec // arguments of ours
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS="+os.Getenv("GOFLAGS")+" -buildvcs=false")
	return cmd
}

func output(cmd *exec.Cmd) ([]byte, error) {
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w\n%s", cmd.Args[0], cmd.Dir, err, &complaint)
	}
	return out, nil
}
