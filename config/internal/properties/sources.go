package properties

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// Sources holds the property sources of a service. Package javaconfig lists their order of
// precedence.
type Sources struct {
	Above []*Document           // the sources that override the environment, highest precedence first
	Env   map[string][]Property // by EnvName
	Files []*Document           // lowest precedence first

	*javafile.Budget
}

// Source is a property source. It returns all its properties that match a name under relaxed
// binding.
type Source func(name string) []Property

// All returns the property sources, highest precedence first.
func (s *Sources) All() []Source {
	s.Spend(javafile.OnLookUps, len(s.Above)+1+len(s.Files), 40)
	list := make([]Source, 0, len(s.Above)+1+len(s.Files))
	for _, d := range s.Above {
		list = append(list, d.Find)
	}
	list = append(list, s.findInEnv)
	for _, d := range slices.Backward(s.Files) {
		list = append(list, d.Find)
	}
	return list
}

// canonicalName matches a name in Spring's canonical form. Only such names get relaxed binding:
// client-name finds clientName and client_name, but clientName finds only itself.
var canonicalName = regexp.MustCompile(`^[a-z\d][a-z\d-]*(\.[a-z\d][a-z\d-]*|\[\d+\])*$`)

// Find returns the document's properties that match a name. It is a Source.
func (d *Document) Find(name string) (found []Property) {
	d.budget.Spend(javafile.OnLookUps, 10+len(name), 2)
	for _, i := range d.byName[javafile.PlainName(name)] {
		d.budget.Spend(javafile.OnLookUps, 20+len(name), 20)
		if p := d.Properties[i]; p.Key == name || canonicalName.MatchString(name) {
			found = append(found, p)
		}
	}
	return found
}

func (s *Sources) findInEnv(name string) []Property {
	s.Spend(javafile.OnLookUps, 10+len(name), 10)
	found := slices.Clone(s.Env[javafile.EnvName(name)])
	var joined []Property
	if strings.Contains(name, "-") {
		joined = s.Env[javafile.EnvName(javafile.PlainName(name))]
	}
	if len(found)+len(joined) == 0 || canonicalName.MatchString(name) {
		return append(found, joined...)
	}
	// A name that is not canonical matches an environment variable only if the variable has the
	// same letter case, or is all upper case.
	return slices.DeleteFunc(found, func(p Property) bool {
		return p.Key != strings.ToUpper(p.Key) && javafile.Underscored(p.Key[1:]) != javafile.Underscored(name)
	})
}

// LookUp returns the named property from the first source that has the name, and reports whether
// any source has it.
func LookUp(name string, in ...Source) (Property, bool) {
	for _, find := range in {
		found := find(name)
		if len(found) == 0 {
			continue
		}
		p := found[0]
		for _, other := range found[1:] {
			if other.Text != p.Text {
				p.Unknown = javafile.Unknown{
					What:   "has a different value from " + other.String() + ", which Spring treats as the same key",
					WayOut: "remove one of them",
				}
			}
		}
		return p, true
	}
	return Property{}, false
}

// LookUpList returns the items of a list, or a single property with comma-separated items. As in
// Spring, the whole list comes from the first source that has the name.
func LookUpList(name string, in ...Source) []Property {
	for _, find := range in {
		if p, found := LookUp(name, find); found {
			return []Property{p}
		}
		var items []Property
		for {
			p, found := LookUp(fmt.Sprintf("%s[%d]", name, len(items)), find)
			if !found {
				break
			}
			items = append(items, p)
		}
		if len(items) > 0 {
			return items
		}
	}
	return nil
}

// resolver replaces the placeholders in one value, such as ${name} and ${name:default}.
type resolver struct {
	in      []Source
	budget  *javafile.Budget
	missing []string // placeholders without a value; they stay in the text, as in Spring
	Unknown javafile.Unknown
}

func (r *resolver) resolve(text string, depth int) string {
	r.budget.Spend(javafile.OnLookUps, len(text), 50) // callers match patterns against the result
	var done strings.Builder
	for r.Unknown == (javafile.Unknown{}) {
		start := strings.Index(text, "${")
		if start < 0 {
			break
		}
		name, byDefault, length := splitPlaceholder(text[start:])
		if length == 0 {
			break
		}
		switch {
		case strings.HasSuffix(text[:start], `\`):
			r.Unknown = javafile.Unknown{
				What:   `has a backslash before "${", which Spring releases interpret differently`,
				WayOut: "write the value without it",
			}
		case depth > javafile.MaxDepth:
			r.Unknown = javafile.Unknown{
				What:   fmt.Sprintf("has placeholders that are circular or nested more than %d levels deep", javafile.MaxDepth),
				WayOut: "replace them with the value",
			}
		default:
			done.WriteString(text[:start])
			done.WriteString(r.replace(r.resolve(name, depth+1), byDefault, depth+1))
			text = text[start+length:]
		}
	}
	return done.String() + text
}

// replace returns the value of one placeholder. byDefault is the placeholder's default with its
// leading colon, or "" if there is no default.
func (r *resolver) replace(name, byDefault string, depth int) string {
	p, found := LookUp(name, r.in...)
	switch {
	case strings.HasSuffix(name, `\`) && byDefault != "", strings.Contains(name, ":"), r.isKey(name, byDefault):
		r.Unknown = javafile.Unknown{
			What:   "has a placeholder whose colon may be part of a key name",
			WayOut: "replace the placeholder with its value",
		}
		return ""
	case !found && strings.Count(name, ".")+strings.Count(name, "[") > javafile.MaxDepth: // ParseYAML leaves such keys out
		r.Unknown = javafile.Unknown{
			What:   fmt.Sprintf("requires a key that is more than %d levels deep", javafile.MaxDepth),
			WayOut: "replace the placeholder with its value",
		}
		return ""
	case found && !p.Known():
		r.Unknown = javafile.Unknown{What: "requires " + p.String() + ", which " + p.Unknown.What, WayOut: p.Unknown.WayOut}
		return ""
	case found:
		return r.resolve(p.Text, depth)
	case byDefault != "" && !strings.HasPrefix(name, "random."):
		return r.resolve(byDefault[1:], depth)
	}
	r.missing = append(r.missing, name)
	return "${" + name + "}"
}

// isKey reports whether the name and the default of a placeholder together name a key. Spring looks
// for that key first.
func (r *resolver) isKey(name, byDefault string) bool {
	if byDefault == "" {
		return false
	}
	_, found := LookUp(name+byDefault, r.in...)
	return found
}

// splitPlaceholder splits the placeholder at the start of text into its name and its default.
// length is 0 if the closing brace is missing.
func splitPlaceholder(text string) (name, byDefault string, length int) {
	depth, colon := 0, 0
	for i := range len(text) {
		switch text[i] {
		case '{':
			depth++
		case ':':
			if depth == 1 && colon == 0 {
				colon = i
			}
		case '}':
			depth--
			if depth > 0 {
				continue
			}
			if colon == 0 {
				colon = i
			}
			return text[2:colon], text[colon:i], i + 1
		}
	}
	return "", "", 0
}

// ResolveAll resolves the placeholders in p. It also returns the names of the placeholders that
// have no value.
func (s *Sources) ResolveAll(p Property) (Property, []string) {
	r := resolver{in: s.All(), budget: s.Budget, Unknown: p.Unknown}
	p.Text = r.resolve(p.Text, 0)
	p.Unknown = r.Unknown
	return p, r.missing
}

// Resolved returns p with its placeholders resolved. If the value cannot be determined, the
// result's Unknown field says why.
func (s *Sources) Resolved(p Property) Property {
	p, missing := s.ResolveAll(p)
	switch {
	case !p.Known():
	case len(missing) > 0:
		p.Unknown = javafile.NotSet(missing[0])
	default:
		p.Unknown = javafile.UnknownIn(p.Key, p.Text)
	}
	return p
}

// Words resolves the properties, splits their values at commas, and returns a property for each
// non-empty item.
func (s *Sources) Words(list []Property) []Property {
	var words []Property
	for _, p := range list {
		p = s.Resolved(p)
		if !p.Known() {
			words = append(words, p)
			continue
		}
		for word := range strings.SplitSeq(p.Text, ",") {
			if word = strings.TrimSpace(word); word != "" {
				s.Spend(javafile.OnLookUps, 1, 1000)
				words = append(words, Property{Position: p.Position, Text: word})
			}
		}
	}
	return words
}

// Over returns a copy of s that also has docs, at the lowest precedence.
func (s *Sources) Over(docs ...*Document) *Sources {
	return s.WithFiles(slices.Concat(docs, s.Files))
}

// WithFiles returns a copy of s that has docs in the place of its files.
func (s *Sources) WithFiles(docs []*Document) *Sources {
	return &Sources{Above: s.Above, Env: s.Env, Files: docs, Budget: s.Budget}
}

// ValueOf looks a name up, and returns the resolved value as a list of items.
func (s *Sources) ValueOf(name string) []Property { return s.Words(LookUpList(name, s.All()...)) }

var wordStart = regexp.MustCompile(`([a-z\d])([A-Z])`)

// Hyphenated returns the canonical form of a key: client-name for clientName.
func Hyphenated(key string) string {
	if strings.ToLower(key) != key {
		key = strings.ToLower(wordStart.ReplaceAllString(key, "$1-$2"))
	}
	return strings.ReplaceAll(key, "_", "-")
}

// NamesWith returns the distinct keys that contain a text under relaxed binding, in canonical form
// and without list indexes. Keys from documents with higher precedence come first.
func (s *Sources) NamesWith(part string) (names []string) {
	part = javafile.PlainName(part)
	seen := map[string]bool{}
	docs := slices.Clone(s.Files)
	slices.Reverse(docs)
	for _, d := range slices.Concat(s.Above, docs) {
		for i, plain := range d.plainNames {
			s.Spend(javafile.OnLookUps, 8+len(plain)/8, 1)
			if !strings.Contains(plain, part) {
				continue
			}
			s.Spend(javafile.OnLookUps, 10+len(d.Properties[i].Key), 10)
			name := Hyphenated(strings.TrimSuffix(d.Properties[i].Key, "[0]"))
			if plain := javafile.PlainName(name); !seen[plain] && !strings.HasSuffix(name, "]") {
				seen[plain], names = true, append(names, name)
			}
		}
	}
	return names
}

// NamesBelow returns the keys that start with prefix, with the prefix removed. The prefix must end
// with a dot.
func (s *Sources) NamesBelow(prefix string) (names []string) {
	for _, name := range s.NamesWith(prefix) {
		if strings.HasPrefix(javafile.PlainName(name), javafile.PlainName(prefix)) {
			parts := strings.SplitN(name, ".", strings.Count(prefix, ".")+1)
			names = append(names, parts[len(parts)-1])
		}
	}
	return names
}

// Get looks a name up and resolves its placeholders. It returns the zero Property if no source has
// the name.
func (s *Sources) Get(name string) Property {
	p, _ := LookUp(name, s.All()...)
	return s.Resolved(p)
}
