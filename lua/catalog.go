package lua

import (
	"embed"
	"fmt"
	"slices"
)

//go:embed */*.lua */*/*.lua
var files embed.FS

var catalog = assemble(files, variants)

// Script is one entry of the catalog: the text that runs on the server, and the script's header.
type Script struct {
	Name    string  // such as "acquire": the file's name without .lua, and a suffix for each wrapper
	SHA1    string  // the digest of Source, by which EVALSHA names the script
	Purpose string  // first paragraph of the header
	Keys    []Param // KEYS in order
	Args    []Param // ARGV in order
	Replies []Param // every reply that the caller must expect
	Source  string  // the text that is sent: with its fragments, without comments
}

// Param is a line of a script's header.
type Param struct {
	Name     string // name of the key or argument; for a reply its type or value
	Meaning  string
	Variadic bool // any number of such keys or arguments can follow
}

// Catalog returns every script that Redlatch sends, sorted by name, for a review or an allowlist.
// No other script is ever sent. The result is a copy, which the caller may change.
func Catalog() []Script {
	list := make([]Script, len(catalog))
	for i, s := range catalog {
		list[i] = s.Script
		list[i].Keys, list[i].Args, list[i].Replies = slices.Clone(s.Keys), slices.Clone(s.Args), slices.Clone(s.Replies)
	}
	return list
}

// Annotated returns the named script for reading: the code of its Source, with all comments, and
// with the file of each part. It returns false if the [Catalog] has no script of that name.
func Annotated(name string) (text string, found bool) {
	s := find(catalog, name)
	if s == nil {
		return "", false
	}
	title := fmt.Sprintf("-- %s, sent without comments as %s\n", s.Name, s.SHA1)
	return title + newAssembler(files, true).script(s, ""), true
}

// named returns a script for the typed calls. A missing script is a fault of the build, so named
// panics when the package is initialised.
func named(name string) *Script {
	s := find(catalog, name)
	if s == nil {
		panic("lua: no script " + name + " in the catalog")
	}
	return &s.Script
}
