package properties

import (
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

var placeholderName = regexp.MustCompile(`\$\{([^:}$]+)`)

// Deciding returns the properties under prefix, and all properties that their placeholders refer
// to, directly or indirectly. It also returns the names of those placeholders.
func (s *Sources) Deciding(prefix string) (found []Property, names []string) {
	for _, name := range s.NamesBelow(prefix) {
		found = append(found, LookUpList(prefix+name, s.All()...)...)
	}
	seen := map[string]bool{}
	for i := 0; i < len(found); i++ {
		s.Spend(javafile.OnLookUps, len(found[i].Text), 50)
		for _, m := range placeholderName.FindAllStringSubmatch(found[i].Text, -1) {
			if !seen[m[1]] {
				seen[m[1]] = true
				names, found = append(names, m[1]), append(found, LookUpList(m[1], s.All()...)...)
			}
		}
	}
	return found, names
}

// DoubtText checks a property source that Java reads but Go cannot parse. It adds a doubt if the
// text contains all words of one of the keys, in any order.
func (f Files) DoubtText(source, text string, keys []string) {
	text = strings.ToLower(text)
	lacks := func(word string) bool {
		f.Spend(javafile.OnLookUps, 100+len(text), 1)
		return !strings.Contains(text, word)
	}
	for _, key := range keys {
		f.Spend(javafile.OnLookUps, len(key), 20)
		if !slices.ContainsFunc(strings.Split(strings.ToLower(javafile.Underscored(key)), "_"), lacks) {
			f.Doubt(javafile.Position{Key: source}, "is not read here, and may change the Redis settings",
				"move those settings to the application file, or to individual variables")
		}
	}
}

// DoubtFile calls DoubtText with the content of a file, if the file exists.
func (f Files) DoubtFile(path string, keys []string) {
	reading := f.Empty() // a separate report, because an unreadable file is only a doubt
	text, _ := reading.Load(path)
	if reading.Failed() {
		text = strings.Join(keys, " ")
	}
	f.DoubtText(path, text, keys)
}

// DoubtKeys adds a doubt for each key that has a value other than false. Callers pass keys that add
// or reorder property sources.
func (f Files) DoubtKeys(in *Sources, keys ...string) {
	for _, key := range keys {
		if all := in.ValueOf(key); len(all) > 0 && !strings.EqualFold(all[0].Text, "false") {
			f.Doubt(all[0].Position, "changes where the service loads its settings from, which Redlatch does not support",
				"load a copy that omits it and contains the final Redis settings")
		}
	}
}

// DoubtSpellings adds a doubt for each environment variable that omits the hyphens of a key under
// prefix, such as CLIENTNAME for client-name. Spring accepts that spelling, but other frameworks
// may not.
func (f Files) DoubtSpellings(in *Sources, prefix string) {
	for _, name := range in.NamesBelow(prefix) {
		usual := javafile.EnvName(prefix + name)
		for _, p := range in.findInEnv(prefix + name) {
			if javafile.EnvName(p.Key[1:]) != usual {
				f.Doubt(p.Position, "uses Spring's spelling, so this service may ignore it", "rename it to "+usual+", or remove it")
			}
		}
	}
}
