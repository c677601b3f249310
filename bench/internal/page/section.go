package page

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/template"
)

// File is the one page of all benchmarks.
const File = "benchmarks.md"

// WriteSection replaces one program's section of the page in a folder, and leaves the rest as it
// is. A page without that section gets it at its end.
func WriteSection(folder, name, text string) error {
	file := filepath.Join(folder, File)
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
