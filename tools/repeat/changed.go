package main

import (
	"bytes"
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var testName = regexp.MustCompile(`^(Test|Example|Fuzz)[\pL\pN_]*$`)

// changedTests returns, by folder, the tests of the working tree that differ from those of a
// commit. A test also counts if it names a helper, table or constant of its folder's test files
// that differs. Code that has only moved to another file of its folder does not count.
func changedTests(root, commit string) (map[string][]string, error) {
	before, err := replacedDeclarations(root, commit)
	if err != nil {
		return nil, err
	}
	edited, err := git(root, "diff", "-z", "--name-only", "--no-renames", "--diff-filter=d", commit, "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	untracked, err := git(root, "ls-files", "-z", "--others", "--exclude-standard", "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	changed := make(map[string][]string) // the names of declarations, by folder
	for _, file := range fileNames(edited + untracked) {
		source, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			return nil, err
		}
		folder := filepath.Dir(file)
		for _, d := range declarations(string(source)) {
			if !slices.Contains(before[folder], d.text) {
				changed[folder] = append(changed[folder], d.name)
			}
		}
	}
	for folder, names := range changed {
		if changed[folder], err = testsNaming(filepath.Join(root, folder), names); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// replacedDeclarations returns, by folder, the texts that the edited and deleted test files have in
// a commit.
func replacedDeclarations(root, commit string) (map[string][]string, error) {
	files, err := git(root, "diff", "-z", "--name-only", "--no-renames", "--diff-filter=a", commit, "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	texts := make(map[string][]string)
	for _, file := range fileNames(files) {
		source, err := git(root, "show", commit+":"+file)
		if err != nil {
			return nil, err
		}
		folder := filepath.Dir(file)
		for _, d := range declarations(source) {
			texts[folder] = append(texts[folder], d.text)
		}
	}
	return texts, nil
}

// testsNaming returns the tests in dir that have or use one of the names.
func testsNaming(dir string, names []string) (tests []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		source, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		for _, d := range declarations(string(source)) {
			if testName.MatchString(d.name) && mentions(d.node, names) {
				tests = append(tests, d.name)
			}
		}
	}
	return tests, nil
}

func mentions(node ast.Node, names []string) bool {
	for n := range ast.Preorder(node) {
		if id, ok := n.(*ast.Ident); ok && id.Name != "_" && slices.Contains(names, id.Name) {
			return true
		}
	}
	return false
}

// declaration is a top-level function, variable or constant.
type declaration struct {
	name string
	text string // without the doc comment
	node ast.Node
}

// declarations returns nothing for a file with a syntax error, which the compiler reports.
func declarations(source string) (all []declaration) {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	add := func(name *ast.Ident, n ast.Node) {
		all = append(all, declaration{name.Name, source[n.Pos()-file.FileStart : n.End()-file.FileStart], n})
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			add(n.Name, n)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				add(name, n)
			}
		default:
			return true
		}
		return false
	})
	return all
}

func fileNames(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == 0 })
}

func git(root string, args ...string) (string, error) {
	var complaint bytes.Buffer
	cmd := exec.CommandContext(context.Background(), "git", args...) //nolint:gosec // the caller names the commit
	cmd.Dir = root
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(complaint.Bytes()))
	}
	return string(out), nil
}
