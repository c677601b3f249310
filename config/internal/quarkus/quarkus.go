// Package quarkus reads the configuration files of a Quarkus service. As Redisson's manual
// describes, the settings are in a redisson.yaml, or else under quarkus.redisson.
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

var anyKey = regexp.MustCompile(`(?m)^(%[\w,-]+\.)?quarkus[.:]|^["']%[\w,-]+["']:(?s:.*)\bquarkus[.:]`)

// Recognises reports whether a file has keys of Quarkus.
func Recognises(text string) bool {
	return anyKey.MatchString(strings.TrimPrefix(text, javafile.ByteOrderMark))
}

// Read reads the main file, and the other application files of the service.
func Read(text string, r *redissonyaml.Reader) {
	files := properties.Files{Options: r.Options, Report: r.Report, Text: text}
	in := files.Start()
	if in.Files = load(files, nil, false); r.Failed() {
		return
	}
	profiles := files.ProfilesFor(namedProfiles(files, in))
	if len(profiles) == 0 {
		profiles = []string{"prod"} // the default profile of a packaged service
	}
	if in.Files = load(files, profiles, r.Strict); r.Failed() {
		return
	}
	doubt(files, in, profiles)
	doubtOrder(files, in, profiles)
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

// setStrict is the hint for Quarkus rules that apply only with Strict. The rules are off by
// default, because they can change the selected database. After an upgrade of Redlatch, old and new
// processes would then use different locks.
const setStrict = "load it strictly (FileOptions.Strict, or the tool's --strict), which follows that"

func namedProfiles(files properties.Files, in *properties.Sources) []properties.Property {
	named, other := in.ValueOf("quarkus.profile"), in.ValueOf("smallrye.config.profile")
	switch {
	case len(other) == 0, len(files.Profiles) > 0, slices.Equal(properties.Texts(named), properties.Texts(other)):
	case len(named) > 0:
		files.Doubt(other[0].Position, "names other profiles than "+named[0].String(), "remove one of them")
	case files.Strict:
		return other
	default:
		files.Doubt(other[0].Position, "names the profiles for Quarkus, and is ignored here", setStrict)
	}
	return named
}

// doubtOrder adds a doubt for each key whose value would be different with Strict. With Strict, a
// key for fewer profiles wins, as in Quarkus: %prod.key overrides %prod,test.key.
func doubtOrder(files properties.Files, in *properties.Sources, profiles []string) {
	exact := files.Start().Over(load(files, profiles, true)...)
	for _, name := range in.NamesBelow(prefix) {
		if p := in.Get(prefix + name); p.Text != exact.Get(prefix+name).Text {
			files.Doubt(p.Position, "comes from a key for several profiles, while Quarkus prefers that for fewer", setStrict)
		}
	}
}

// load returns one document for each application file, lowest precedence first.
func load(files properties.Files, profiles []string, fewestWin bool) (docs []*properties.Document) {
	if _, usual := properties.Application(files.Path); !usual {
		return append(docs, forProfiles(files.Documents(files.Path, ""), profiles, fewestWin))
	}
	for _, folder := range properties.Folders(files.Path) {
		for _, extension := range []string{".properties", ".yml", ".yaml"} {
			for _, profile := range slices.Concat([]string{""}, profiles) {
				name := strings.TrimSuffix("application-"+profile, "-") + extension
				docs = append(docs, forProfiles(files.Documents(filepath.Join(folder, name), ""), profiles, fewestWin))
			}
		}
	}
	return docs
}

// forProfiles merges the documents of a file. If the profile prod is active, %prod.key overrides
// key. If several such keys match, the last key wins; with fewestWin, the key that names the fewest
// profiles wins.
func forProfiles(docs []*properties.Document, profiles []string, fewestWin bool) *properties.Document {
	joined := &properties.Document{}
	for _, profile := range slices.Concat([]string{""}, profiles) {
		named := map[string]int{} // for each key, the number of profiles in the winning key's prefix
		for _, d := range docs {
			for _, p := range d.Properties {
				condition := ""
				if rest, conditional := strings.CutPrefix(p.Key, "%"); conditional {
					condition, p.Key, _ = strings.Cut(rest, ".")
				}
				all := strings.Split(condition, ",")
				loses := fewestWin && named[p.Key] > 0 && named[p.Key] < len(all)
				if slices.Contains(all, profile) && !loses {
					named[p.Key] = len(all)
					joined.Add(p)
				}
			}
		}
	}
	return joined
}
