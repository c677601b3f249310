package properties

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// Sources is where Spring looks for a property.
type Sources struct {
	Above []*Document           // what comes before the environment
	Env   map[string][]Property // by EnvName
	Files []*Document           // the last one wins
}

// FromEnv returns the variables as Sources.Env has them.
func FromEnv(env map[string]string) map[string][]Property {
	all := map[string][]Property{}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		all[javafile.EnvName(name)] = append(all[javafile.EnvName(name)], Property{Position: javafile.Position{Key: "$" + name}, Text: env[name]})
	}
	return all
}

// Source returns what one source has for a name, in all spellings.
type Source func(name string) []Property

// All returns the sources, with the one that wins first.
func (s *Sources) All() []Source {
	var list []Source
	for _, d := range s.Above {
		list = append(list, d.Find)
	}
	list = append(list, s.findInEnv)
	for _, d := range slices.Backward(s.Files) {
		list = append(list, d.Find)
	}
	return list
}

// canonical is the form of a name that also finds its other spellings: client-name finds clientName
// and client_name, but not the reverse.
var canonical = regexp.MustCompile(`^[a-z\d][a-z\d-]*(\.[a-z\d][a-z\d-]*|\[\d+\])*$`)

// Find is the Source of a document.
func (d *Document) Find(name string) (found []Property) {
	for _, i := range d.byName[javafile.PlainName(name)] {
		if p := d.Properties[i]; p.Key == name || canonical.MatchString(name) {
			found = append(found, p)
		}
	}
	return found
}

func (s *Sources) findInEnv(name string) []Property {
	found := slices.Clone(s.Env[javafile.EnvName(name)])
	if canonical.MatchString(name) {
		if strings.Contains(name, "-") {
			found = append(found, s.Env[javafile.EnvName(javafile.PlainName(name))]...)
		}
		return found
	}
	// Any other name finds a variable that has its case, or upper case.
	return slices.DeleteFunc(found, func(p Property) bool {
		return p.Key != strings.ToUpper(p.Key) && javafile.Underscored(p.Key[1:]) != javafile.Underscored(name)
	})
}

// LookUp returns the property of a name in the first source that has it.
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
					What:   "has another value than " + other.String() + ", which is the same key to Spring",
					WayOut: "remove one of them",
				}
			}
		}
		return p, true
	}
	return Property{}, false
}

// LookUpList returns the items of a list, or one property with commas. Spring never mixes the items
// of two sources.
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

// maxLookUps stops at placeholders that stand for several others, which do the same in turn.
const maxLookUps = 1000

// resolver replaces the placeholders in one value, such as ${name} and ${name:default}.
type resolver struct {
	in      []Source
	lookUps int
	missing []string // the names without a value. Their placeholders stay, as in Spring
	Unknown javafile.Unknown
}

func (r *resolver) resolve(text string, depth int) string {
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
		r.lookUps++
		switch {
		case strings.HasSuffix(text[:start], `\`):
			r.Unknown = javafile.Unknown{
				What:   `has a backslash before "${", which releases of Spring read differently`,
				WayOut: "write the value without it",
			}
		case depth > javafile.MaxDepth, r.lookUps > maxLookUps, done.Len() > javafile.MaxSize:
			r.Unknown = javafile.Unknown{
				What:   "has placeholders that lead to themselves, or to too many others",
				WayOut: "write the value in their place",
			}
		default:
			done.WriteString(text[:start])
			done.WriteString(r.replace(r.resolve(name, depth+1), byDefault, depth+1))
			text = text[start+length:]
		}
	}
	return done.String() + text
}

// replace returns the value of one placeholder. byDefault is empty, or starts with the colon.
func (r *resolver) replace(name, byDefault string, depth int) string {
	p, found := LookUp(name, r.in...)
	switch {
	case found && !p.Known():
		r.Unknown = javafile.Unknown{What: "needs " + p.String() + ", which " + p.Unknown.What, WayOut: p.Unknown.WayOut}
		return ""
	case found:
		return r.resolve(p.Text, depth)
	case byDefault != "" && !strings.HasPrefix(name, "random."):
		return r.resolve(byDefault[1:], depth)
	}
	r.missing = append(r.missing, name)
	return "${" + name + "}"
}

// splitPlaceholder cuts the placeholder at the start of text at its own colon. The length is 0 if
// it has no end.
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

// ResolveAll returns p with its placeholders replaced, and the names that have no value.
func (s *Sources) ResolveAll(p Property) (Property, []string) {
	r := resolver{in: s.All(), Unknown: p.Unknown}
	p.Text = r.resolve(p.Text, 0)
	p.Unknown = r.Unknown
	return p, r.missing
}

// Resolved returns p as the service sees it, or with the reason why that is unknown.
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

// Words returns the items of a list, each as a property of its own. Empty ones are left out.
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
				words = append(words, Property{Position: p.Position, Text: word})
			}
		}
	}
	return words
}

// Over returns the sources with further documents, which lose against all others.
func (s *Sources) Over(docs ...*Document) *Sources {
	return &Sources{Above: s.Above, Env: s.Env, Files: slices.Concat(docs, s.Files)}
}

// ValueOf returns the items that the winning source has for a name.
func (s *Sources) ValueOf(name string) []Property { return s.Words(LookUpList(name, s.All()...)) }

var wordStart = regexp.MustCompile(`([a-z\d])([A-Z])`)

// Hyphenated returns the spelling of a key that finds all others: client-name for clientName.
func Hyphenated(key string) string {
	return strings.ToLower(strings.ReplaceAll(wordStart.ReplaceAllString(key, "$1-$2"), "_", "-"))
}

// Names returns each key that a document has once, hyphenated and without the index of a list.
// Those of the winning documents come first.
func (s *Sources) Names() (names []string) {
	seen := map[string]bool{}
	docs := slices.Clone(s.Files)
	slices.Reverse(docs)
	for _, d := range slices.Concat(s.Above, docs) {
		for _, p := range d.Properties {
			name := Hyphenated(strings.TrimSuffix(p.Key, "[0]"))
			if plain := javafile.PlainName(name); !seen[plain] && !strings.HasSuffix(name, "]") {
				seen[plain], names = true, append(names, name)
			}
		}
	}
	return names
}

// NamesBelow returns the Names that begin with a prefix, without it. The prefix ends with a dot.
func (s *Sources) NamesBelow(prefix string) (names []string) {
	for _, name := range s.Names() {
		if strings.HasPrefix(javafile.PlainName(name), javafile.PlainName(prefix)) {
			parts := strings.SplitN(name, ".", strings.Count(prefix, ".")+1)
			names = append(names, parts[len(parts)-1])
		}
	}
	return names
}

// Get returns the resolved property of a name. It is zero if there is none.
func (s *Sources) Get(name string) Property {
	p, _ := LookUp(name, s.All()...)
	return s.Resolved(p)
}
