package page

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/template"
)

// The two pages, below the root of the repository.
const (
	Headlines = "docs/benchmarks.md" // what a user needs to choose a library
	Details   = "bench/README.md"    // the methods, and all other tables
)

// detailsMark is the line that ends the headline of a section, and begins its details.
const detailsMark = "<!-- details -->\n"

// partsByPage splits a section. A section without the mark has only details.
func partsByPage(text string) map[string]string {
	if headline, details, found := strings.Cut(text, detailsMark); found {
		return map[string]string{Headlines: headline, Details: details}
	}
	return map[string]string{Details: text}
}

// WriteSection replaces one program's section in the pages below root, and leaves the rest as it
// is. A page without that section gets it at its end.
func WriteSection(root, name, text string) (err error) {
	for page, part := range partsByPage(text) {
		err = errors.Join(err, writePart(filepath.Join(root, page), name, part))
	}
	return err
}

// CheckSection returns an error unless the pages below root have the section.
func CheckSection(root, text string) error {
	for page, part := range partsByPage(text) {
		written, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			return err
		}
		if !strings.Contains(string(written), strings.TrimSpace(part)) {
			return fmt.Errorf("run make bench-page, because %s lacks this text:\n%s", page, part)
		}
	}
	return nil
}

func writePart(file, name, text string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	old, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	begin, end := "<!-- begin "+name+" -->\n", "<!-- end "+name+" -->\n"
	before, rest, begun := strings.Cut(string(old), begin)
	_, after, ended := strings.Cut(rest, end)
	if begun && !ended {
		return fmt.Errorf("%s lacks the line %s", file, strings.TrimSpace(end))
	}
	return os.WriteFile(file, []byte(before+begin+"\n"+strings.TrimSpace(text)+"\n\n"+end+after), 0o600)
}

var redissonRelease = regexp.MustCompile(`Redisson \d[^, ]*`)

// Redisson returns that name, with the release if the recorded setting of a run has one.
func Redisson(setting string) string { return cmp.Or(redissonRelease.FindString(setting), "Redisson") }

// Fill executes a template.
func Fill(source string, functions template.FuncMap, data any) (string, error) {
	parsed, err := template.New("section").Funcs(functions).Parse(source)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = parsed.Execute(&text, data)
	return text.String(), err
}

// Save writes raw results as JSON, and makes their folder.
func Save(file string, results any) error {
	text, err := json.MarshalIndent(results, "", " ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o600)
}

// Load reads raw results.
func Load(file string, results any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, results); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}
