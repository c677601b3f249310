package spring

import (
	"os"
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

// Recognises reports whether a file is one of Spring Boot.
func Recognises(text, path string) bool {
	_, usual := properties.Application(path)
	return HasKeys(text) || filepath.Ext(path) == ".properties" || usual && !anySection.MatchString(text)
}

// family is the files that Spring reads together. Of each list, the last wins.
type family struct {
	folders    []string
	names      []string
	extensions []string
	profile    string // of the file that was loaded
}

var extensions = []string{".yaml", ".yml", ".properties"}

// familyOf returns the family of a file, if Spring looks for one of the names. Else the service
// names the file itself, and Spring looks only for the profiles of that file.
func familyOf(path string, names ...string) (f family, named bool) {
	if path == "" {
		return family{}, false
	}
	extension := filepath.Ext(path)
	stem := strings.TrimSuffix(filepath.Base(path), extension)
	for _, name := range names {
		if profile, ok := strings.CutPrefix(stem+"-", name+"-"); ok && profile != "-" && slices.Contains(extensions, extension) {
			return family{properties.Folders(path), names, extensions, strings.TrimSuffix(profile, "-")}, true
		}
	}
	return family{[]string{filepath.Dir(path)}, []string{stem}, []string{extension}, ""}, false
}

// paths returns the files of a profile, or for "" those without one. They need not exist.
func (f family) paths(profile string) (paths []string) {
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

// profiles returns those that have a file.
func (f family) profiles() (profiles []string) {
	for _, folder := range f.folders {
		entries, _ := os.ReadDir(folder) // the folder config is mostly not there
		for _, entry := range entries {
			extension := filepath.Ext(entry.Name())
			for _, name := range f.names {
				profile, ok := strings.CutPrefix(strings.TrimSuffix(entry.Name(), extension), name+"-")
				if ok && slices.Contains(f.extensions, extension) {
					profiles = append(profiles, profile)
				}
			}
		}
	}
	return profiles
}

// findFamily returns the files that Spring reads with the loaded one, by the settings of the start,
// and the way in which it gets to them.
func (r *service) findFamily() (f family, way string) {
	f, _ = familyOf(r.Path, "application")
	alone, _ := familyOf(r.Path)
	for _, key := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import"} {
		p, _ := properties.LookUp(key, r.spring.All()...)
		place := strings.TrimPrefix(strings.TrimPrefix(p.Text, "optional:"), "file:")
		switch {
		case p.Text == "":
		case r.Path == "" || !r.IsLoaded(place):
			r.Refuse(p.Position, "names further files of the Java service",
				"load the one with the settings of Redis, in an environment without this variable")
		case way != "": // an earlier one names the loaded file, too
		case key == "spring.config.location":
			f, way = alone, wayOf("file:"+place)
		default:
			r.checkAlone(p, alone)
			way = wayOf("file:" + place)
		}
	}
	if way != "" {
		return f, way
	}
	names := r.spring.ValueOf("spring.config.name")
	if len(names) == 0 || r.Path == "" {
		return f, ""
	}
	if own, named := familyOf(r.Path, properties.Texts(names)...); named {
		return own, ""
	}
	r.Doubt(names[0].Position, "has not the name of this file, so Spring reads others", "load the file of that name, or remove the variable")
	return f, ""
}

// checkAlone is about a file that the start adds to the usual ones. Those beside it may be the
// service's own, which lose against it, or Spring may not read them at all.
func (r *service) checkAlone(p properties.Property, alone family) {
	names := append(properties.Texts(r.spring.ValueOf("spring.config.name")), "application")
	usual := family{folders: properties.Folders(r.Path), names: names, extensions: extensions}
	for _, profile := range append(usual.profiles(), "") {
		for _, path := range usual.paths(profile) {
			if javafile.IsFile(path) && !r.IsLoaded(path) && !slices.Contains(alone.paths(profile), path) {
				r.Doubt(p.Position, "adds this file to others, and "+path+" may be one of them or not",
					"load a copy that has all settings of Redis, alone in a folder")
				return
			}
		}
	}
}
