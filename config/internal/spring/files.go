package spring

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

var (
	springYAML       = regexp.MustCompile(`(?m)^["']?spring(\.[\w.\[\]-]+)?["']?[ \t]*:`)
	springJSON       = regexp.MustCompile(`"spring(\.[\w.-]+)?"\s*:`)
	springProperties = regexp.MustCompile(`(?m)^spring\.[\w.\[\]-]+[ \t]*=`)
	anySection       = regexp.MustCompile(`Servers?Config|servers?-config`)
)

// HasKeys reports whether a text has keys of Spring.
func HasKeys(text string) bool {
	text = strings.TrimPrefix(text, javafile.ByteOrderMark)
	return springYAML.MatchString(text) || springProperties.MatchString(text) || javafile.IsJSON(text) && springJSON.MatchString(text)
}

// Recognises reports whether a file looks like a Spring Boot configuration.
func Recognises(text, path string) bool {
	_, usual := properties.Application(path)
	return HasKeys(text) || filepath.Ext(path) == ".properties" || usual && !anySection.MatchString(text)
}

// fileSet describes the files that Spring reads together: all combinations of folder, name and
// extension. Each list has the lowest precedence first.
type fileSet struct {
	folders    []string
	names      []string
	extensions []string
	profile    string // the profile in the main file's name, if any
}

var extensions = []string{".yaml", ".yml", ".properties"}

// fileSetOf returns the files that Spring reads together with path. named reports whether the
// file's base name is in names, such as "application". If so, the set covers all folders and
// formats. Otherwise the set has only this file and its profile-specific variants.
func fileSetOf(path string, names ...string) (f fileSet, named bool) {
	if path == "" {
		return fileSet{}, false
	}
	extension := filepath.Ext(path)
	stem := strings.TrimSuffix(filepath.Base(path), extension)
	for _, name := range names {
		if profile, ok := strings.CutPrefix(stem+"-", name+"-"); ok && profile != "-" && slices.Contains(extensions, extension) {
			return fileSet{properties.Folders(path), names, extensions, strings.TrimSuffix(profile, "-")}, true
		}
	}
	return fileSet{[]string{filepath.Dir(path)}, []string{stem}, []string{extension}, ""}, false
}

// paths returns the possible paths of a profile's files; "" selects the plain files. The files need
// not exist.
func (f fileSet) paths(profile string) (paths []string) {
	if profile != "" {
		profile = "-" + profile
	}
	for _, folder := range f.folders {
		for _, name := range f.names {
			for _, extension := range f.extensions {
				paths = append(paths, filepath.Join(folder, name+profile+extension))
			}
		}
	}
	return paths
}

// profiles returns the profiles for which a profile-specific file exists.
func (f fileSet) profiles(budget *javafile.Budget) (profiles []string) {
	for _, folder := range f.folders {
		for _, file := range budget.NamesIn(folder) {
			budget.Spend(javafile.OnFiles, len(f.names), 20)
			extension := filepath.Ext(file)
			for _, name := range f.names {
				profile, ok := strings.CutPrefix(strings.TrimSuffix(file, extension), name+"-")
				if ok && slices.Contains(f.extensions, extension) {
					profiles = append(profiles, profile)
				}
			}
		}
	}
	return profiles
}

// findFileSet returns the files that Spring reads together with the main file. It follows
// spring.config.location and related startup properties. access says how Spring reaches the main
// file; see accessOf.
func (r *service) findFileSet() (f fileSet, access string) {
	f, _ = fileSetOf(r.Path, "application")
	alone, _ := fileSetOf(r.Path)
	for _, key := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import"} {
		p, _ := properties.LookUp(key, r.sources.All()...)
		place := localPath(strings.TrimPrefix(strings.TrimPrefix(p.Text, "optional:"), "file:"))
		switch {
		case p.Text == "":
		case r.Path == "" || !r.IsLoaded(place):
			r.Refuse(p.Position, "names additional files for the Java service",
				"unset this variable, and load the file that contains the Redis settings")
		case access != "": // an earlier key already names the main file
		case key == "spring.config.location":
			f, access = alone, accessOf("file:"+place)
		default:
			r.checkAdditionalFile(p, alone)
			access = accessOf("file:" + place)
		}
	}
	if access != "" {
		return f, access
	}
	names := r.sources.ValueOf("spring.config.name")
	if len(names) == 0 || r.Path == "" {
		return f, ""
	}
	if own, named := fileSetOf(r.Path, properties.Texts(names)...); named {
		return own, ""
	}
	r.Doubt(names[0].Position, "does not match this file's name, so Spring reads other files", "load the file with that name, or remove the variable")
	return f, ""
}

// checkAdditionalFile adds a doubt if the main file's folders contain other application files. It
// is called when Spring loads the main file as an additional location or an import. Go cannot know
// whether Spring then reads the other files too.
func (r *service) checkAdditionalFile(p properties.Property, alone fileSet) {
	names := append(properties.Texts(r.sources.ValueOf("spring.config.name")), "application")
	usual := fileSet{folders: properties.Folders(r.Path), names: names, extensions: extensions}
	for _, profile := range append(usual.profiles(r.Budget), "") {
		for _, path := range usual.paths(profile) {
			if r.IsFile(path) && !r.IsLoaded(path) && !slices.Contains(alone.paths(profile), path) {
				r.Doubt(p.Position, "loads this file in addition to others, which may or may not include "+path,
					"put a copy with all the Redis settings in its own directory, and load that copy")
				return
			}
		}
	}
}
