package yamltree

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// Parse parses a text that has at most one YAML document, and returns the root.
func (t *Tree) Parse(text string) (Value, *javafile.Fault) {
	roots, fault := t.Documents(text)
	switch len(roots) {
	case 0:
		return Value{}, fault
	case 1:
		return roots[0], nil
	}
	return Value{}, javafile.FileFault("has more than one document", `Redisson reads only one, so remove the "---" between them`)
}

// Documents parses a text, and returns the root of each document that is not empty.
func (t *Tree) Documents(text string) ([]Value, *javafile.Fault) {
	t.Spend(javafile.OnText, len(text), 12)
	// The parser can't be stopped. But the parser needs one of these characters for each key, item and
	// comment.
	for _, sign := range []string{":", "?", ",", "[", "{", "- ", "-\n", "-\t", " #", "\n#"} {
		t.Spend(javafile.OnText, strings.Count(text, sign), 3*valueSize)
	}
	var roots []Value
	decoder := yaml.NewDecoder(strings.NewReader(t.sanitise(text)))
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, t.syntaxFault(text, err)
		}
		if root := t.resolve(Value{node: document.Content[0]}); root.IsMapping() {
			roots = append(roots, root)
		} else if !root.Empty() {
			return nil, javafile.FileFault("has no keys with values", `check the path, and that each key has ": " after it`)
		}
	}
}

// mavenMark replaces the first "@" of a Maven placeholder during parsing, to make the YAML valid.
const mavenMark = "\ue000"

var (
	// leadingMavenPlaceholder matches an unquoted value that starts with a Maven placeholder. That is
	// invalid YAML, because a value cannot start with "@".
	leadingMavenPlaceholder = regexp.MustCompile(`([:,-][ \t]+|\[)@([\w.-]+@)`)
	// directive matches lines such as "%YAML 1.2", which Java accepts and the parser does not.
	directive = regexp.MustCompile(`(?m)^%(YAML|TAG)[ \t].*`)

	// jsonAsYAML replaces the constructs of valid JSON that the YAML parser refuses. Valid JSON has no
	// tab within a string.
	jsonAsYAML = strings.NewReplacer(`\\`, `\\`, `\/`, "/", "\t", " ")
)

// sanitise removes the constructs that Java accepts but the YAML parser refuses. The lines keep
// their numbers.
func (t *Tree) sanitise(text string) string {
	if javafile.IsJSON(text) && json.Valid([]byte(text)) {
		text = jsonAsYAML.Replace(text)
	}
	if strings.Contains(text, "%YAML") || strings.Contains(text, "%TAG") {
		text = directive.ReplaceAllString(text, "")
	}
	if t.Built && strings.Contains(text, "@") {
		text = leadingMavenPlaceholder.ReplaceAllString(text, "${1}"+mavenMark+"$2")
	}
	// A comment in GBK has invalid bytes, which Map replaces, and by chance these characters.
	return strings.Map(func(r rune) rune {
		if r >= 0x80 && r <= 0x9f && r != 0x85 || r == 0xfffe || r == 0xffff {
			return utf8.RuneError
		}
		return r
	}, text)
}
