package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// check returns an error for each rule that does not fit to the code any more: its text is not
// there once, the code does not compile with its change, or the test that guards it is gone.
// It also returns an error for each search whose test is gone.
func check(ctx context.Context, root, folder string) error {
	mutants, err := writeMutants(root, folder)
	if err == nil {
		err = compile(ctx, root, folder, mutants)
	}
	return errors.Join(err, checkGuards(root), checkSearches(root))
}

// compile compiles the packages that the overlay changes.
func compile(ctx context.Context, root, folder string, o overlay) error {
	text, err := json.Marshal(o)
	if err != nil {
		return fmt.Errorf("write an overlay: %w", err)
	}
	path := filepath.Join(folder, "check.json")
	if err := write(path, string(text)); err != nil {
		return err
	}
	// Nobody runs this code, and without optimisation it compiles in less than half the time.
	args := []string{"build", "-gcflags=./...=-N -l -dwarf=false", "-overlay", path}
	for file := range o.Replace {
		args = append(args, filepath.Dir(file))
	}
	cmd := exec.CommandContext(ctx, "go", args...) //nolint:gosec // paths of ours
	cmd.Dir = root
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("compile the code with the rules: %w\n%s", err, output)
	}
	return nil
}

// checkGuards is needed because go test succeeds when no test has the name that it is to run.
func checkGuards(root string) error {
	var faults []error
	for _, name := range slices.Sorted(maps.Keys(guards)) {
		g := guards[name]
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.name == name }) {
			faults = append(faults, fmt.Errorf("%s guards %q, which is no rule", g.test, name))
		}
		if !hasTest(filepath.Join(root, g.folder), g.test+"(") {
			faults = append(faults, fmt.Errorf("rule %q: %s has no %s", name, g.folder, g.test))
		}
	}
	return errors.Join(faults...)
}

// checkSearches does the same for the searches, which run each test that begins with their name.
func checkSearches(root string) error {
	var faults []error
	for _, s := range newSearches(sizes{}) {
		if !hasTest(filepath.Join(root, s.tested), s.test) {
			faults = append(faults, fmt.Errorf("search %q: %s has no %s", s.name, s.tested, s.test))
		}
	}
	return errors.Join(faults...)
}

// hasTest reports whether the declaration of a function in the folder begins with prefix.
func hasTest(folder, prefix string) bool {
	entries, _ := os.ReadDir(folder) // a folder that is gone has no test
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		text, err := os.ReadFile(filepath.Join(folder, e.Name()))
		return err == nil && strings.Contains(string(text), "\nfunc "+prefix)
	})
}
