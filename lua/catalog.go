package lua

import (
	"embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed */*.lua */*/*.lua
var files embed.FS

var catalog = listRecipes(files, variants)

// Script is one entry of the catalog: the text that runs on the server, and the documentation from
// the script's header (the comment at the top of its file).
type Script struct {
	Name    string  // the file's name without .lua, such as "acquire"; variants add "_in_line", "_noted" or both
	SHA1    string  // the digest of Source, by which EVALSHA names the script
	Purpose string  // first paragraph of the header
	Keys    []Param // KEYS in order
	Args    []Param // ARGV in order
	Replies []Param // every reply that the caller must expect
	Source  string  // the complete Lua code that is sent to the server, without comments
}

// Param describes one key, argument or possible reply of a script.
type Param struct {
	Name     string // name of the key or argument; for a reply its type or value
	Meaning  string
	Variadic bool // any number of such keys or arguments can follow
}

// Catalog returns every script that Redlatch sends, sorted by name, for a review or an allowlist.
// No other script is ever sent. The result is a copy, which the caller may change.
func Catalog() []Script {
	list := make([]Script, len(catalog))
	for i, r := range catalog {
		s := r.script()
		list[i] = *s
		list[i].Keys, list[i].Args, list[i].Replies = slices.Clone(s.Keys), slices.Clone(s.Args), slices.Clone(s.Replies)
	}
	return list
}

// Annotated returns the named script for reading: the code of its Source with all comments, and
// with lines that show which file each part comes from. It returns false if the [Catalog] has no
// script of that name.
func Annotated(name string) (text string, found bool) {
	s := find(catalog, name)
	if s == nil {
		return "", false
	}
	title := fmt.Sprintf("-- %s, sent without comments as %s\n", s.name, s.script().SHA1)
	a := assembler{files: files, annotated: true}
	return title + a.script(s, ""), true
}

// named returns the function that gives the script of a name, and panics if there is no such
// script. It is called while the package is initialised, so every test finds a wrong name.
func named(name string) func() *Script {
	r := find(catalog, name)
	if r == nil {
		panic("lua: no script " + name + " in the catalog")
	}
	return r.script
}

// wrappings has the variants that one wrapper makes, by the name of the wrapped script.
type wrappings map[string]*recipe

func wrappingsOf(wrapper string) wrappings {
	all := make(wrappings)
	for _, r := range catalog {
		if wrapped, found := strings.CutSuffix(r.name, "_"+wrapper); found {
			all[wrapped] = r
		}
	}
	return all
}

// of returns the variant of s. It returns nil if s has no variant, or is the caller's own script.
func (w wrappings) of(s *Script) *Script {
	if s == nil {
		return nil
	}
	if r := w[s.Name]; r != nil && r.wrapped.script() == s {
		return r.script()
	}
	return nil
}
