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

// dottedKey begins a line of a .properties file, and none of YAML.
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
	Text string // of the file that was loaded, which is at Path
}

// Start returns the sources that a service has before it reads a file.
func (f Files) Start() *Sources {
	system := &Document{}
	for _, name := range slices.Sorted(maps.Keys(f.System)) {
		system.Add(Property{Position: javafile.Position{Key: name}, Text: f.System[name]})
	}
	return &Sources{Above: []*Document{system}, Env: FromEnv(f.Environment())}
}

// IsLoaded reports whether a path is that of the file that was loaded.
func (f Files) IsLoaded(path string) bool {
	return path == f.Path || f.Path != "" && javafile.Absolute(path) == javafile.Absolute(f.Path)
}

// Documents returns those of a file, if it exists. extension gives the format, if the path does
// not.
func (f Files) Documents(path, extension string) []*Document {
	if f.IsLoaded(path) {
		return f.Parse(f.Text, "", IsFlat(f.Text, path))
	}
	text, found := f.Load(path)
	if !found {
		return nil
	}
	return f.Parse(text, path, cmp.Or(extension, filepath.Ext(path)) == ".properties")
}

// Parse returns the documents of a text. file is for messages.
func (f Files) Parse(text, file string, flat bool) []*Document {
	if flat {
		return Parse(text, file)
	}
	docs, fault := ParseYAML(text, file)
	f.FailIn(file, fault)
	return docs
}

var applicationFile = regexp.MustCompile(`^application(?:-(.+))?\.(?:ya?ml|properties)$`)

// Application reports whether a file has the usual name, and returns the profile in it, if any.
func Application(path string) (profile string, ok bool) {
	if m := applicationFile.FindStringSubmatch(filepath.Base(path)); m != nil {
		return m[1], true
	}
	return "", false
}

// Folders returns the folder of an application file with its folder "config", which wins. The file
// may be in either.
func Folders(path string) []string {
	folder := filepath.Dir(path)
	if filepath.Base(javafile.Absolute(folder)) == "config" {
		return []string{filepath.Join(folder, ".."), folder}
	}
	return []string{folder, filepath.Join(folder, "config")}
}

// ProfilesFor returns the profiles of the option, or else those that the sources name, or else the
// one in the name of the loaded file. It refuses a list without that one.
func (f Files) ProfilesFor(named []Property) []string {
	profiles := f.Profiles
	if len(profiles) == 0 {
		profiles = Texts(slices.DeleteFunc(named, func(p Property) bool { return !f.Sure(p.Position, p.Unknown) }))
	}
	own, _ := Application(f.Path)
	switch {
	case own == "" || slices.Contains(profiles, own):
	case len(profiles) == 0:
		return []string{own}
	default:
		f.FailIn("", javafile.FileFault("is for "+own+", but the service runs with "+strings.Join(profiles, ","),
			"add that profile, or load the application file without a profile in its name"))
	}
	return profiles
}
