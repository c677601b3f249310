package spring

import (
	"cmp"
	"slices"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

// phase is one of Spring's two rounds through the imports.
type phase int

const (
	beforeProfiles phase = iota // only documents without a condition count
	afterProfiles               // the others, and the files of profiles, are added
)

// node is a document with what it imports. Those documents win over it.
type node struct {
	*properties.Document
	from      resource
	counts    bool
	ofProfile bool // it is from the file of a profile, and has not moved up yet

	bound     bool                  // places is set
	places    []properties.Property // of spring.config.import
	locations []location            // of places, once the document counts
	imports   [2][]*node            // by phase; the first wins
	followed  [2]bool               // by phase
}

// location returns the files that one import has for a profile, or for "" those without one. The
// last wins. They need not exist.
type location func(profile string) []resource

// resource is a file, and how Spring gets to it.
type resource struct {
	path      string
	extension string            // the format, if an import names it
	way       string            // see wayOf; empty for the application's files, which may have any
	bare      bool              // its import names no folder
	by        javafile.Position // its import
}

// all returns the nodes below n. The first wins.
func (n *node) all() (nodes []*node) {
	for _, child := range slices.Concat(n.imports[afterProfiles], n.imports[beforeProfiles]) {
		nodes = append(append(nodes, child.all()...), child)
	}
	return nodes
}

// follow loads all imports of a phase. As in Spring, those of the winning documents come first, and
// a file stays where it was loaded first.
func (r *service) follow(n *node, now phase) {
	for _, child := range slices.Concat(n.imports[afterProfiles], n.imports[beforeProfiles]) {
		r.follow(child, now)
	}
	if !n.bound { // placeholders see only what is loaded so far
		n.bound, n.places = true, r.spring.Words(properties.LookUpList("spring.config.import", n.Find))
	}
	if !n.counts || n.followed[now] || len(n.places)+len(n.locations) == 0 {
		return
	}
	n.followed[now] = true
	for _, p := range n.places {
		n.locations = append(n.locations, r.resolveImport(n, p))
	}
	n.places = nil
	var added []*node
	for _, l := range slices.Backward(n.locations) {
		for _, profile := range slices.Backward(slices.Concat([]string{""}, r.active)) {
			for _, file := range slices.Backward(l(profile)) {
				added = append(added, r.loadOnce(file, profile != "")...)
			}
		}
	}
	if n.imports[now] = added; now == afterProfiles {
		n.imports[now] = append(n.takeProfileFiles(), added...)
	}
	r.choose(added, now)
	for _, child := range added {
		r.follow(child, now)
	}
}

// takeProfileFiles removes the files of profiles from the documents that n has imported. Spring
// moves them up one level, so that they win over all of those documents.
func (n *node) takeProfileFiles() (taken []*node) {
	for _, child := range n.imports[beforeProfiles] {
		var kept []*node
		for _, below := range child.imports[afterProfiles] {
			if below.ofProfile {
				below.ofProfile, taken = false, append(taken, below)
			} else {
				kept = append(kept, below)
			}
		}
		child.imports[afterProfiles] = kept
	}
	return taken
}

// choose finds out which of the nodes count, and brings the sources up to date.
func (r *service) choose(nodes []*node, now phase) {
	update := func() {
		r.spring.Files = nil
		for _, n := range slices.Backward(r.root.all()) {
			if n.counts {
				r.spring.Files = append(r.spring.Files, n.Document)
			}
		}
	}
	update() // a condition may have a placeholder for a key in its own file
	if now == afterProfiles {
		for _, n := range nodes {
			n.counts = r.counts(n.Document, r.active)
		}
		update()
	}
}

// loadOnce returns the documents of a file, unless it was loaded before. The first wins.
func (r *service) loadOnce(file resource, ofProfile bool) (nodes []*node) {
	if !r.IsLoaded(file.path) && !javafile.IsFile(file.path) {
		return nil
	}
	whole := javafile.Absolute(file.path)
	if way, before := r.loaded[whole]; before {
		if cmp.Or(way, classPath) != cmp.Or(file.way, classPath) {
			r.Doubt(cmp.Or(file.by, javafile.Position{Key: "spring.config.import"}),
				"leads to "+file.path+" in two ways, so Spring may read it once or twice", "import it once, or always in the same way")
		}
		return nil
	}
	r.loaded[whole] = file.way
	for _, d := range slices.Backward(r.Documents(file.path, file.extension)) {
		nodes = append(nodes, &node{Document: d, from: file, ofProfile: ofProfile, counts: len(condition(d)) == 0})
	}
	return nodes
}

// locationOf returns the location of the application's files.
func (r *service) locationOf(f family, way string) location {
	return func(profile string) (files []resource) {
		if r.Path == "" && profile == "" {
			return []resource{{}} // the text
		}
		for _, path := range f.paths(profile) {
			files = append(files, resource{path: path, way: way})
		}
		return files
	}
}
