package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/format"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var packageClause = regexp.MustCompile(`(?m)^package (\w+)`)

// overlay is the file for the flag -overlay of go test: which files stand in for others.
type overlay struct{ Replace map[string]string }

// writeMutants writes copies of the files with rules below folder, and returns an overlay that has
// them. REDLATCH_MUTANT is the number of the rule that the program built with it goes without.
func writeMutants(root, folder string) (o overlay, err error) {
	files, err := mutate(func(file string) (string, error) {
		text, err := os.ReadFile(filepath.Join(root, file))
		return string(text), err
	})
	if err != nil {
		return o, err
	}
	o.Replace = make(map[string]string)
	for file, text := range files {
		formatted, err := format.Source([]byte(text)) // make lint looks at all files
		if err != nil {
			return o, fmt.Errorf("format %s: %w", file, err)
		}
		o.Replace[filepath.Join(root, file)] = filepath.Join(folder, file)
		if err := write(filepath.Join(folder, file), string(formatted)); err != nil {
			return o, err
		}
	}
	return o, nil
}

// with is the overlay with the files of another one, which is in a file.
func (o overlay) with(path string) (both overlay, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return both, fmt.Errorf("read an overlay: %w", err)
	}
	if err := json.Unmarshal(text, &both); err != nil {
		return both, fmt.Errorf("read the overlay %s: %w", path, err)
	}
	maps.Copy(both.Replace, o.Replace)
	return both, nil
}

func write(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return fmt.Errorf("make a folder: %w", err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return fmt.Errorf("write a file: %w", err)
	}
	return nil
}

// mutate returns the files that differ, and the new ones. The scripts stay as they are: the
// function that reads them changes them.
func mutate(read func(file string) (string, error)) (files map[string]string, err error) {
	files = make(map[string]string)
	change := func(file, from, to string) error {
		text, known := files[file]
		if !known {
			text, err = read(file)
			if err != nil {
				return fmt.Errorf("read a file: %w", err)
			}
		}
		if n := strings.Count(text, from); n != 1 {
			return fmt.Errorf("%s has %d times, and not once: %s", file, n, from)
		}
		files[file] = strings.Replace(text, from, to, 1)
		return nil
	}
	var scripts strings.Builder
	var misfits []error
	for i, r := range rules {
		out := fmt.Sprintf("isOut(%d)", i+1)
		err := change(r.file, r.from, strings.ReplaceAll(r.to, "OUT", out))
		if err == nil && strings.HasSuffix(r.file, ".go") && !strings.Contains(r.to, "OUT") {
			err = errors.New("its replacement lacks OUT, so the rule would be out in each run")
		}
		if err != nil {
			misfits = append(misfits, fmt.Errorf("rule %q: %w", r.name, err))
			continue
		}
		if strings.HasSuffix(r.file, ".lua") {
			delete(files, r.file)
			fmt.Fprintf(&scripts, "if %s && file == %q {\ntext = strings.Replace(text, %q, %q, 1)\n}\n",
				out, strings.TrimPrefix(r.file, "lua/"), r.from, r.to)
			continue
		}
		name := packageClause.FindStringSubmatch(files[r.file])[1]
		files[filepath.Join(filepath.Dir(r.file), "mutant.go")] = fmt.Sprintf(isOut, name, "")
	}
	if len(misfits) > 0 {
		return nil, errors.Join(misfits...)
	}
	files["lua/mutant.go"] = fmt.Sprintf(isOut, "lua", "\t\"strings\"\n") +
		"\nfunc mutated(file, text string) string {\n" + scripts.String() + "return text\n}\n"
	const script = `strings.ReplaceAll(string(text), "\r\n", "\n")`
	return files, change("lua/assemble.go", script, "mutated(file, "+script+")")
}

const isOut = `package %s

import (
	"os"
	"strconv"
%s)

var mutant = os.Getenv("REDLATCH_MUTANT")

func isOut(rule int) bool { return mutant == strconv.Itoa(rule) }
`
