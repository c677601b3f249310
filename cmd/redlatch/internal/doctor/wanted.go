package doctor

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Wanted describes the keys that a Java service might use for a given lock.
type Wanted struct {
	key    string   // the key that a Go service would lock
	likely []string // other keys to poll from the start
	part   string   // a substring of every further candidate, for SCAN
	family string   // a substring of the names of similar locks
	match  func(key string) (match, bool)
}

// match describes how a key resembles the wanted lock.
type match struct {
	flags string // the flags that would make the tool use this key; may be empty
	weak  bool   // possibly a coincidence, so it counts only if nothing else is seen
}

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// Named returns the Wanted for an ordinary lock. name is the lock's name in the application, and
// key is that name after the name mapper. The search also covers keys with an extra prefix
// ("app:order:1" for "order:1"), and keys with a missing prefix ("order:1" for "app:order:1").
func Named(name, key string) Wanted {
	w := Wanted{key: key, part: name, family: name, likely: []string{name}}
	const mostPrefixes = 3
	for i, r := range name {
		if rest := name[i+1:]; r == ':' && len(w.likely) <= mostPrefixes && strings.ContainsFunc(rest, unicode.IsLetter) {
			w.likely = append(w.likely, rest)
		}
	}
	if last := strings.LastIndexAny(name, ":#.-_/"); last > 0 {
		w.family = name[:last]
	}
	if _, rest, _ := strings.Cut(w.family, ":"); strings.ContainsFunc(rest, unicode.IsLetter) {
		w.family = rest // Java can have another first part, as with lock4j.lock-key-prefix
	}
	w.match = func(other string) (match, bool) {
		for _, end := range []string{"", "#", "}"} { // lock4j appends "#", and a hash tag ends in "}"
			if prefix, is := strings.CutSuffix(other, name+end); is {
				last, _ := utf8.DecodeLastRuneInString(prefix)
				return match{weak: inWord(last)}, true // "reorder:1" is a weak match for "order:1"
			}
		}
		return match{}, false
	}
	return w
}

// OfMap returns the Wanted for the lock on one key of a Redisson map. Such a lock's name can have
// several suffixes. endings maps each suffix to the command-line flags that produce it.
func OfMap(collection, key string, endings map[string]string) Wanted {
	return Wanted{key: key, part: collection, family: collection, match: func(other string) (match, bool) {
		for ending, flags := range endings {
			if stem, is := strings.CutSuffix(other, ending); is && strings.HasSuffix(strings.TrimSuffix(stem, "}"), strings.TrimSuffix(collection, "}")) {
				if strings.HasSuffix(key, ending) {
					flags = ""
				}
				return match{flags: flags}, true
			}
		}
		return match{}, false
	}}
}

// likeness returns how similar key is to the wanted key: the length of their common prefix plus the
// length of their common suffix.
func (w Wanted) likeness(key string) int {
	start, end, most := 0, 0, min(len(key), len(w.key))
	for start < most && key[start] == w.key[start] {
		start++
	}
	for start+end < most && key[len(key)-1-end] == w.key[len(w.key)-1-end] {
		end++
	}
	return start + end
}

// closest returns up to examplesShown items whose keys are most similar to the wanted key. It sorts
// list in place.
func closest[T any](w Wanted, list []T, keyOf func(T) string) []T {
	slices.SortStableFunc(list, func(a, b T) int { return w.likeness(keyOf(b)) - w.likeness(keyOf(a)) })
	return list[:min(len(list), examplesShown)]
}
