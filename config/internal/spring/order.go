package spring

import (
	"cmp"
	"slices"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

// phase is one of Spring's two passes over the imports: before and after the profiles are
// activated.
type phase int

const (
	beforeProfiles phase = iota // only documents without a profile condition are active
	afterProfiles               // profile-specific documents and files are added
)

// node is a document in the tree of imports. Its children are the documents that it imports.
type node struct {
	*properties.Document
	from            resource
	isActive        bool
	profileSpecific bool // the document is from a profile-specific file, and takeProfileFiles has not moved it

	bound     bool                  // spring.config.import has been read into places
	places    []properties.Property // the items of spring.config.import
	locations []location            // the resolved imports, once the document is active
	imports   [2][]*node            // the children for each phase, highest precedence first
	processed [2]bool               // for each phase, whether the imports are loaded
}

// location returns the possible files of one import for a profile, lowest precedence first. The
// profile "" selects the plain files. The files need not exist.
type location func(profile string) []resource

// resource is a configuration file, with details of the import that refers to it.
type resource struct {
	path       string
	extension  string            // the import's extension hint, if any
	access     string            // see accessOf; empty for application files in the default locations
	noFolder   bool              // the import has only a file name
	importedBy javafile.Position // the position of the import
}

// all returns the descendants of n, highest precedence first.
func (n *node) all() []*node { return n.appendAll(nil) }

func (n *node) appendAll(nodes []*node) []*node {
	for _, now := range []phase{afterProfiles, beforeProfiles} {
		for _, child := range n.imports[now] {
			nodes = append(child.appendAll(nodes), child)
		}
	}
	return nodes
}

// processImports loads the imports of n and its descendants for one phase. As in Spring, documents
// with higher precedence go first, and a file that is imported twice keeps its first position.
func (r *service) processImports(n *node, now phase) {
	for _, child := range slices.Concat(n.imports[afterProfiles], n.imports[beforeProfiles]) {
		r.processImports(child, now)
	}
	if !n.bound { // placeholders are resolved only against the documents loaded so far
		n.bound, n.places = true, r.sources.Words(properties.LookUpList("spring.config.import", n.Find))
	}
	if !n.isActive || n.processed[now] || len(n.places)+len(n.locations) == 0 {
		return
	}
	n.processed[now] = true
	for _, p := range n.places {
		n.locations = append(n.locations, r.resolveImport(n, p))
	}
	n.places = nil
	var added []*node
	r.Spend(javafile.OnFiles, len(n.locations), 20*len(r.active))
	for _, l := range slices.Backward(n.locations) {
		for _, profile := range slices.Backward(slices.Concat([]string{""}, r.active)) {
			for _, file := range slices.Backward(l(profile)) {
				added = append(added, r.loadOnce(file, profile != "")...)
			}
		}
	}
	n.imports[now] = added
	if now == afterProfiles {
		n.imports[now] = append(n.takeProfileFiles(), added...)
	}
	r.activate(added, now)
	for _, child := range added {
		r.processImports(child, now)
	}
}

// takeProfileFiles detaches and returns the profile-specific files that n's children have imported.
// Spring moves these files up one level, so that they override all of those children.
func (n *node) takeProfileFiles() (taken []*node) {
	for _, child := range n.imports[beforeProfiles] {
		var kept []*node
		for _, below := range child.imports[afterProfiles] {
			if below.profileSpecific {
				below.profileSpecific, taken = false, append(taken, below)
			} else {
				kept = append(kept, below)
			}
		}
		child.imports[afterProfiles] = kept
	}
	return taken
}

// activate decides which of the nodes are active, and rebuilds the property sources.
func (r *service) activate(nodes []*node, now phase) {
	update := func() {
		all := r.root.all()
		r.Spend(javafile.OnFiles, len(all), 60)
		r.sources.Files = nil
		for _, n := range slices.Backward(all) {
			if n.isActive {
				r.sources.Files = append(r.sources.Files, n.Document)
			}
		}
	}
	update() // a condition may have a placeholder for a key in its own file
	if now == afterProfiles {
		for _, n := range nodes {
			n.isActive = r.isActive(n.Document, r.active)
		}
		update()
	}
}

// loadOnce returns the documents of a file, highest precedence first. It returns nil if the file is
// missing or already loaded.
func (r *service) loadOnce(file resource, profileSpecific bool) (nodes []*node) {
	if !r.IsLoaded(file.path) && !r.IsFile(file.path) {
		return nil
	}
	whole := javafile.Absolute(file.path)
	if access, before := r.loaded[whole]; before {
		if cmp.Or(access, classPath) != cmp.Or(file.access, classPath) {
			r.Doubt(cmp.Or(file.importedBy, javafile.Position{Key: "spring.config.import"}),
				"imports "+file.path+" in two ways, so Spring may read it once or twice", "import it once, or always in the same way")
		}
		return nil
	}
	r.loaded[whole] = file.access
	for _, d := range slices.Backward(r.Documents(file.path, file.extension)) {
		nodes = append(nodes, &node{Document: d, from: file, profileSpecific: profileSpecific, isActive: len(profileCondition(d)) == 0})
	}
	return nodes
}

// locationOf returns the location of the application's files.
func (r *service) locationOf(f fileSet, access string) location {
	return func(profile string) (files []resource) {
		if r.Path == "" && profile == "" {
			return []resource{{}} // the main text, which has no path
		}
		for _, path := range f.paths(profile) {
			files = append(files, resource{path: path, access: access})
		}
		return files
	}
}
