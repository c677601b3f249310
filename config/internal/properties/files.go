package properties

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// dottedKey matches a line such as "spring.a=b", which shows that a text is a .properties file.
var dottedKey = regexp.MustCompile(`(?m)^(%[\w,-]+\.)?(spring|quarkus|micronaut|redisson)\.[\w.\[\]-]+[ \t]*=`)

// IsFlat reports whether a text is a .properties file, and not YAML. path may be empty.
func IsFlat(text, path string) bool {
	switch filepath.Ext(path) {
	case ".properties":
		return true
	case ".yml", ".yaml":
		return false
	}
	return dottedKey.MatchString(strings.TrimPrefix(text, javafile.ByteOrderMark))
}

// Files reads the files of one service.
type Files struct {
	javafile.Options
	*javafile.Report
	Text   string // the content of the main file, which is at Path
	Parsed Cache
}

// Cache keeps the documents of each parsed text, because one load reads the files several times:
// with other profiles, for example.
type Cache map[cacheKey][]*Document

type cacheKey struct {
	text, file string
	flat       bool
}

// Start returns the property sources that exist before any file is read: the system properties and
// the environment.
func (f Files) Start() *Sources {
	system := NewDocument(f.Budget)
	for _, name := range slices.Sorted(maps.Keys(f.System)) {
		system.Add(Property{Position: javafile.Position{Key: name}, Text: f.System[name]})
	}
	env := f.Environment()
	f.Spend(javafile.OnLookUps, len(env), 500)
	variables := map[string][]Property{}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		p := Property{Position: javafile.Position{Key: "$" + name}, Text: env[name]}
		variables[javafile.EnvName(name)] = append(variables[javafile.EnvName(name)], p)
	}
	return &Sources{Above: []*Document{system}, Env: variables, Budget: f.Budget}
}

// IsLoaded reports whether path refers to the main file.
func (f Files) IsLoaded(path string) bool {
	return path == f.Path || f.Path != "" && javafile.Absolute(path) == javafile.Absolute(f.Path)
}

// Documents returns the documents of a file, or nil if the file is missing. A non-empty extension
// overrides the path's extension as the format.
func (f Files) Documents(path, extension string) []*Document {
	if f.IsLoaded(path) {
		return f.Parse(f.Text, "", IsFlat(f.Text, path))
	}
	flat := cmp.Or(extension, filepath.Ext(path)) == ".properties"
	text, found := f.LoadAs(path, flat)
	if !found {
		return nil
	}
	return f.Parse(text, path, flat)
}

// Parse returns the documents of a text. file is the name to show in messages.
func (f Files) Parse(text, file string, flat bool) []*Document {
	key := cacheKey{text, file, flat}
	docs, parsed := f.Parsed[key]
	if !parsed {
		var fault *javafile.Fault
		if flat {
			docs = Parse(text, file, f.Budget)
		} else {
			docs, fault = ParseYAML(text, file, f.Budget)
		}
		if fault != nil {
			f.FailIn(file, fault)
			return nil
		}
		f.Parsed[key] = docs
	}
	own := make([]*Document, len(docs))
	for i, d := range docs {
		own[i] = d.mutableCopy()
	}
	return own
}

var applicationFile = regexp.MustCompile(`^application(?:-(.+))?\.(?:ya?ml|properties)$`)

// Application reports whether a file has a name like application.yml or
// application-prod.properties. It also returns the profile in that name, if any.
func Application(path string) (profile string, ok bool) {
	if m := applicationFile.FindStringSubmatch(filepath.Base(path)); m != nil {
		return m[1], true
	}
	return "", false
}

// Folders returns the two folders that hold application files: the base folder, then its subfolder
// "config". path may be a file in either folder.
func Folders(path string) []string {
	folder := filepath.Dir(path)
	if filepath.Base(javafile.Absolute(folder)) == "config" {
		return []string{filepath.Join(folder, ".."), folder}
	}
	return []string{folder, filepath.Join(folder, "config")}
}

// ProfilesFor returns the active profiles. They come from Options.Profiles, if that option is set.
// The next choice is the parameter named, which has the values of key, and the last choice is the
// main file's name. ProfilesFor adds a fault if the main file is specific to an inactive profile.
func (f Files) ProfilesFor(key string, named []Property) []string {
	f.NoteActive(key, named)
	profiles := f.Profiles
	if len(profiles) == 0 {
		profiles = Texts(slices.DeleteFunc(named, func(p Property) bool { return !f.Sure(p.Position, p.Unknown) }))
	}
	javafile.AtMost(javafile.MaxProfiles, len(profiles), "profiles")
	own, _ := Application(f.Path)
	switch {
	case own == "" || slices.Contains(profiles, own):
	case len(profiles) == 0 && (!f.WithoutProfile || own == NoProfile):
		return []string{own}
	default:
		f.FailIn("", javafile.FileFault("is for "+own+", but the service runs with "+cmp.Or(strings.Join(profiles, ","), "no profile"),
			"add that profile, or load the application file without a profile in its name"))
	}
	return profiles
}

// ProfilesIn returns the profiles that have an application file in one of the folders.
func (f Files) ProfilesIn(folders ...string) (profiles []string) {
	for _, folder := range folders {
		for _, name := range f.NamesIn(folder) {
			if profile, _ := Application(name); profile != "" {
				profiles = append(profiles, profile)
			}
		}
	}
	return profiles
}

// NoProfile is the profile that a user names for a service that runs without a profile.
const NoProfile = "default"

// NoteActive reports the framework's key for the active profiles. named has the key's values.
func (f Files) NoteActive(key string, named []Property) {
	f.ActiveKey = key
	if len(named) > 0 {
		f.ActiveBy = named[0].Position
	}
}

// NoteUnchosen sets Report.Unchosen, unless one of the chosen profiles has settings, or the user
// has said that there is none. known lists the profiles that have settings. confirm returns the
// step that makes a profile known without changing a setting.
func (f Files) NoteUnchosen(chosen, known []string, confirm func(profile string) string) {
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	javafile.AtMost(javafile.MaxProfiles, len(known), "profiles")
	if f.WithoutProfile || slices.ContainsFunc(chosen, func(p string) bool { return p == NoProfile || slices.Contains(known, p) }) {
		return
	}
	f.Unchosen = known
	if len(chosen) > 0 {
		f.IfChosenIsRight = "if " + javafile.Quote(chosen[0]) + " is correct and has no settings, " + confirm(chosen[0])
	}
}

// CreateEmpty returns the advice to give a profile an empty file. name is the base name of the
// service's files, such as "application".
func (f Files) CreateEmpty(name, profile string) string {
	return "create the empty file " + javafile.Quote(name+"-"+profile+filepath.Ext(f.Path)) + " next to this one"
}

// MoveAway is the advice in Report.IfNoOwnFile for a framework that has no option to say which code
// creates the Redisson client.
const MoveAway = "move that file to another directory"
