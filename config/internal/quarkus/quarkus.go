// Package quarkus reads the files of a Quarkus service, as the manual of Redisson's extension gives
// them: a redisson.yaml, or else its keys below quarkus.redisson.
package quarkus

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/redissonyaml"
)

const prefix = "quarkus.redisson."

var anyKey = regexp.MustCompile(`(?m)^(%[\w,-]+\.)?quarkus[.:]`)

// Recognises reports whether a file has keys of Quarkus.
func Recognises(text string) bool {
	return anyKey.MatchString(strings.TrimPrefix(text, javafile.ByteOrderMark))
}

// Read reads a file, and those beside it.
func Read(text string, r *redissonyaml.Reader) {
	files := properties.Files{Options: r.Options, Report: r.Report, Text: text}
	in := files.Start()
	if in.Files = load(files, nil); r.Failed() {
		return
	}
	profiles := files.ProfilesFor(in.ValueOf("quarkus.profile"))
	if len(profiles) == 0 {
		profiles = []string{"prod"} // that of a built service
	}
	if in.Files = load(files, profiles); r.Failed() {
		return
	}
	for _, key := range []string{"quarkus.config.locations", "smallrye.config.locations", "quarkus.config.profile.parent"} {
		if p := in.Get(key); p.Text != "" {
			r.Refuse(p.Position, "leads to further settings, which may change those of Redis", "load a copy of the file that has them in its place")
		}
	}
	named := in.Get(prefix + "file")
	if !r.Sure(named.Position, named.Unknown) {
		return
	}
	if r.Path != "" {
		path := filepath.Join(properties.Folders(r.Path)[0], cmp.Or(named.Text, "redisson.yaml"))
		if text, found := r.Load(path); found {
			r.Read(text, path)
			return
		}
	}
	switch {
	case named.Text != "":
		r.Refuse(named.Position, "names a file that is not beside this one", "copy it there, or load it instead")
	case len(in.NamesBelow(prefix)) == 0:
		r.FailIn("the configuration of Quarkus", javafile.FileFault("does not say where Redis is",
			"it needs "+prefix+"single-server-config.address or another section, or a redisson.yaml beside it"))
	default:
		r.ReadFlat(prefix, in)
	}
}

// load returns one document for each file. The last wins.
func load(files properties.Files, profiles []string) (docs []*properties.Document) {
	if _, usual := properties.Application(files.Path); !usual {
		return append(docs, forProfiles(files.Documents(files.Path, ""), profiles))
	}
	for _, folder := range properties.Folders(files.Path) {
		for _, extension := range []string{".properties", ".yml", ".yaml"} {
			for _, profile := range slices.Concat([]string{""}, profiles) {
				name := strings.TrimSuffix("application-"+profile, "-") + extension
				docs = append(docs, forProfiles(files.Documents(filepath.Join(folder, name), ""), profiles))
			}
		}
	}
	return docs
}

// forProfiles joins the documents of a file. A key such as %prod.a replaces a, for that profile.
func forProfiles(docs []*properties.Document, profiles []string) *properties.Document {
	joined := &properties.Document{}
	for _, profile := range slices.Concat([]string{""}, profiles) {
		for _, d := range docs {
			for _, p := range d.Properties {
				condition := ""
				if rest, conditional := strings.CutPrefix(p.Key, "%"); conditional {
					condition, p.Key, _ = strings.Cut(rest, ".")
				}
				if slices.Contains(strings.Split(condition, ","), profile) {
					joined.Add(p)
				}
			}
		}
	}
	return joined
}
