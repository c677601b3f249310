package yamltree

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// Value is the value of one key, or one item of a list.
type Value struct {
	javafile.Position
	Name     string   // the last part of the key, without its parents
	node     ast.Node // nil or a null if there is no value
	Class    string   // the Java class or other tag before the value
	InBraces bool     // the key is in a mapping written as {a: b}
	Final    bool     // the value's placeholders are already resolved

	// These fields are set only for values that were converted from properties.
	Unknown javafile.Unknown // becomes a fault only if the value is needed
	below   []Value          // the entries or items
}

// Empty reports whether the value is left out or null.
func (v Value) Empty() bool {
	_, null := v.node.(*ast.NullNode)
	return v.node == nil || null
}

// Null reports whether the value is an explicit null or "~". It returns false for an omitted value.
func (v Value) Null() bool {
	n, null := v.node.(*ast.NullNode)
	return null && v.Class == "" && n.GetToken() != nil && n.GetToken().Type == token.NullType
}

// Absent reports whether there is neither a value nor a class.
func (v Value) Absent() bool { return v.Class == "" && v.Empty() }

// ClassName returns the Java class without its package.
func (v Value) ClassName() string { return v.Class[strings.LastIndex(v.Class, ".")+1:] }

// Tree is the parsed YAML.
type Tree struct {
	Path  string          // the file's path; empty for the main file
	Built bool            // the text may contain Maven placeholders such as @name@
	Unset map[string]bool // variables that the text uses and that are not set, for messages

	anchors map[string]ast.Node         // the last anchor of each name that Visit has seen
	aliases map[*ast.AliasNode]ast.Node // the nearest anchor above each alias
	used    usage
}

// javaClass matches a Java class name. Only such tags are safe to show in messages.
var javaClass = regexp.MustCompile(`^[\w.$]{1,200}$`)

// IsClass reports whether a text has the form of the name of a Java class.
func IsClass(text string) bool { return javaClass.MatchString(text) }

// Text returns a scalar Value for a string whose placeholders are already resolved.
func Text(at javafile.Position, text string) Value {
	return Value{Position: at, node: ast.String(token.String(text, text, &token.Position{})), Final: true}
}

// Mapping returns a mapping with these entries.
func Mapping(at javafile.Position, entries []Value) Value {
	return Value{Position: at, node: &ast.MappingNode{}, below: entries}
}

// List returns a list with these items.
func List(at javafile.Position, items []Value) Value {
	return Value{Position: at, node: &ast.SequenceNode{}, below: items}
}

// IsMapping reports whether the value has keys below it.
func (v Value) IsMapping() bool {
	_, mapping := v.node.(ast.MapNode)
	return mapping
}

// IsPlain reports whether the value has no quotes and no tag. YAML infers the type of such a value
// from its text.
func (v Value) IsPlain() bool {
	if _, block := v.node.(*ast.LiteralNode); block || v.Empty() || v.Class != "" || v.node.GetToken() == nil {
		return false
	}
	kind := v.node.GetToken().Type
	return kind != token.SingleQuoteType && kind != token.DoubleQuoteType
}

// Parse parses a text that has at most one YAML document, and returns the root.
func (t *Tree) Parse(text string) (Value, *javafile.Fault) {
	// Callers pad the text to keep its line numbers. Searching that padding would take seconds in a
	// file with many documents.
	body := strings.TrimLeft(text, "\n")
	padding := text[:len(text)-len(body)]
	if len(body) > javafile.MaxSize {
		return Value{}, javafile.TooLong()
	}
	if t.Built {
		text = padding + mavenFirst.ReplaceAllString(body, "${1}"+mavenMark+"$2")
	}
	if javafile.IsJSON(body) { // JSON may be indented with tabs
		text = tabIndent.ReplaceAllStringFunc(text, func(s string) string { return strings.ReplaceAll(s, "\t", " ") })
	}
	tokens := tokenize(text)
	if fault := t.used.admit(tokens); fault != nil {
		return Value{}, fault
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return Value{}, cmp.Or(tabFault(text), t.syntaxFault(err))
	}
	var root Value
	for _, doc := range file.Docs {
		if _, directive := doc.Body.(*ast.DirectiveNode); doc.Body == nil || directive { // such as %YAML 1.1
			continue
		}
		if root.node != nil {
			return root, javafile.FileFault("has more than one document", `Redisson reads only one, so remove the "---" between them`)
		}
		root.node = doc.Body
		t.anchors = map[string]ast.Node{}
		t.aliases = map[*ast.AliasNode]ast.Node{}
		ast.Walk(t, doc.Body)
	}
	root = t.resolve(root)
	if _, mapping := root.node.(ast.MapNode); !root.Empty() && !mapping {
		return root, javafile.FileFault("has no keys with values", `check the path, and that each key has ": " after it`)
	}
	return root, nil
}

// syntaxFault returns a fault with the position of a syntax error. It does not use the parser's
// full error, which quotes the surrounding text and so could show a password.
func (t *Tree) syntaxFault(err error) *javafile.Fault {
	what := "can't be read"
	if at, ok := err.(yaml.Error); ok { //nolint:errorlint // the parser never wraps it
		if t := at.GetToken(); t != nil && t.Position != nil {
			what = fmt.Sprintf("can't be read at line %d, column %d", t.Position.Line, t.Position.Column)
		}
		// A message without quotes contains no text from the file, so it is safe to show.
		if message := at.GetMessage(); !strings.ContainsAny(message, "\"\n") {
			what += " (" + message + ")"
		}
	}
	allowed := "check the indentation, and put quotes around a value or variable with special characters"
	if len(t.Unset) > 0 {
		allowed += ". These variables are not set: " + strings.Join(slices.Sorted(maps.Keys(t.Unset)), ", ")
	}
	return javafile.FileFault(what, allowed)
}

// Visit binds each alias to the nearest anchor above it, because a file can use one name for
// several anchors. Visit implements ast.Visitor.
func (t *Tree) Visit(n ast.Node) ast.Visitor {
	if a, ok := n.(*ast.AnchorNode); ok && a.Name != nil && a.Name.GetToken() != nil {
		t.anchors[a.Name.GetToken().Value] = a.Value
	}
	if a, ok := n.(*ast.AliasNode); ok {
		t.aliases[a] = t.lastAnchor(a)
	}
	return t
}

func (t *Tree) lastAnchor(alias *ast.AliasNode) ast.Node {
	if alias.Value == nil || alias.Value.GetToken() == nil {
		return nil
	}
	return t.anchors[alias.Value.GetToken().Value]
}

// resolve follows anchors, aliases and tags to the value itself.
func (t *Tree) resolve(v Value) Value {
	for range javafile.MaxDepth {
		switch n := v.node.(type) {
		case *ast.TagNode:
			v.Class, v.node = classOf(n), n.Value
		case *ast.AnchorNode:
			v.node = n.Value
		case *ast.AliasNode:
			// Java refuses an alias whose only anchor is below it. Earlier releases follow such an alias,
			// so an empty value would silently move their users to another database.
			v.node = cmp.Or(t.aliases[n], t.lastAnchor(n))
		default:
			return v
		}
	}
	v.node = nil
	return v
}

// classOf returns the name in a tag. Redisson accepts three forms: !<a.b.C>, !a.b.C and !!a.b.C.
func classOf(n *ast.TagNode) string {
	if n.GetToken() == nil {
		return ""
	}
	name := strings.TrimRight(strings.TrimLeft(n.GetToken().Value, "!<"), ">")
	if !javaClass.MatchString(name) {
		return "(not shown)"
	}
	return name
}

// Entries returns the entries of a mapping: first the entries merged with "<<", then the mapping's
// own entries in file order. It returns nil if v is not a mapping. Once the file has exceeded a
// limit, entries are missing, so the caller must check Overrun at the end.
func (t *Tree) Entries(v Value) []Value { return t.entriesBelow(v, 0) }

func (t *Tree) entriesBelow(v Value, depth int) []Value {
	mapping, ok := v.node.(ast.MapNode)
	if !ok || depth > javafile.MaxDepth {
		return nil
	}
	if v.below != nil {
		return slices.Clone(v.below)
	}
	var own, sources []Value
	for pair := mapping.MapRange(); pair.Next() && !t.used.overrun(); {
		if t.key(pair).isMergeKey() {
			sources = append(sources, t.mergeSources(v, pair)...)
			continue
		}
		entry := t.entry(v, pair)
		t.used.expanded += entrySize + len(entry.Key)
		own = append(own, entry)
	}
	if len(sources) == 0 {
		return own
	}
	return t.merge(own, sources, depth)
}

// mergeSources returns the mapping, or the list of mappings, that a "<<" key names.
func (t *Tree) mergeSources(in Value, pair *ast.MapNodeIter) []Value {
	from := t.resolve(Value{Position: javafile.Position{Key: in.Key}, node: pair.Value()})
	sources := []Value{from}
	if !from.IsMapping() {
		sources, _ = t.Items(from)
	}
	t.used.merged += max(len(sources), 1)
	return sources
}

// merge adds the entries of the sources to a mapping's own entries. As in SnakeYAML, an own entry
// overrides all sources, and an earlier source overrides a later source. It does not matter whether
// the sources stand in one list, or after several "<<" keys.
func (t *Tree) merge(own, sources []Value, depth int) []Value {
	groups, taken := [][]Value{own}, map[string]bool{}
	for _, source := range sources {
		for _, entry := range groups[len(groups)-1] {
			taken[entry.Name] = true
		}
		entries := t.entriesBelow(source, depth+1)
		t.used.merged += len(entries)
		groups = append(groups, slices.DeleteFunc(entries, func(entry Value) bool { return taken[entry.Name] }))
	}
	if t.used.overrun() {
		return nil
	}
	slices.Reverse(groups)
	return slices.Concat(groups...)
}

func (t *Tree) entry(in Value, pair *ast.MapNodeIter) Value {
	v := Value{Position: javafile.Position{Line: in.Line, File: t.Path}, node: pair.Value()}
	if mapping, ok := in.node.(*ast.MappingNode); ok {
		v.InBraces = mapping.IsFlowStyle
	}
	v.Name = t.key(pair).keyText()
	if key := pair.Key().GetToken(); key != nil && key.Position != nil {
		v.Line = key.Position.Line
	}
	v.Key = strings.TrimPrefix(in.Key+"."+v.Name, ".")
	return t.resolve(v)
}

// key returns the key of a pair, without its "?", tag and anchor. For an alias, key returns the
// value of the anchor.
func (t *Tree) key(pair *ast.MapNodeIter) Value {
	if explicit, ok := pair.Key().(*ast.MappingKeyNode); ok {
		return t.resolve(Value{node: explicit.Value})
	}
	return t.resolve(Value{node: pair.Key()})
}

func (v Value) isMergeKey() bool { return v.keyText() == "<<" && (v.IsPlain() || v.Class == "merge") }

// keyText returns the name that a value has as a key. No setting has a list, a mapping or an alias
// without an anchor in its name.
func (v Value) keyText() string {
	text, scalar := v.Scalar()
	switch {
	case !scalar || v.node == nil:
		return "?"
	case v.Empty():
		return "null"
	default:
		return text
	}
}

// Items returns the items of a list, or the keys of a set. It returns false for other values.
func (t *Tree) Items(v Value) ([]Value, bool) {
	if list, ok := v.node.(*ast.SequenceNode); ok {
		items := slices.Grow(slices.Clone(v.below), len(list.Values))
		for _, n := range list.Values {
			item := Value{Position: v.Position, node: n}
			if t := n.GetToken(); t != nil && t.Position != nil {
				item.Line = t.Position.Line
			}
			items = append(items, t.resolve(item))
		}
		return items, true
	}
	if v.Class != "set" {
		return nil, false
	}
	var items []Value
	for _, entry := range t.Entries(v) {
		word := ast.String(token.New(entry.Name, entry.Name, &token.Position{Line: entry.Line}))
		items = append(items, Value{Position: javafile.Position{Key: v.Key, Line: entry.Line, File: v.File}, node: word})
	}
	return items, true
}

// Scalar returns the text of a value as it is written, without quotes, and "" if there is no value.
// It returns false for a mapping or a list.
func (v Value) Scalar() (string, bool) {
	if v.Empty() {
		return "", true
	}
	switch n := v.node.(type) {
	case *ast.LiteralNode:
		if n.Value == nil {
			return "", true
		}
		return strings.ReplaceAll(n.Value.Value, mavenMark, "@"), true
	case ast.ScalarNode:
		if t := n.GetToken(); t != nil {
			return strings.ReplaceAll(t.Value, mavenMark, "@"), true
		}
	}
	return "", false
}

var (
	tabIndent = regexp.MustCompile(`(?m)^ *\t[ \t]*[^\s#]`)
	// mavenFirst matches an unquoted value that starts with a Maven placeholder. That is invalid
	// YAML, because a value cannot start with "@".
	mavenFirst = regexp.MustCompile(`([:,-][ \t]+|\[)@([\w.-]+@)`)
)

// tabFault returns a fault for the first line that is indented with a tab, or nil. The parser's own
// error often names the wrong line.
func tabFault(text string) *javafile.Fault {
	at := tabIndent.FindStringIndex(text)
	if at == nil {
		return nil
	}
	return javafile.FileFault(fmt.Sprintf("is indented with a tab on line %d", 1+strings.Count(text[:at[0]], "\n")),
		"indent with spaces, because YAML allows no tabs there")
}

// mavenMark replaces the first "@" of a Maven placeholder during parsing, to make the YAML valid.
const mavenMark = "\ue000"
