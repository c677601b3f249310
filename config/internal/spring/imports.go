package spring

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
)

const classPath = "classpath:"

// wayOf returns how an import gets to its file. Most releases of Spring take a file that is reached
// in two ways for two files.
func wayOf(place string) string {
	switch name, isFile := strings.CutPrefix(place, "file:"); {
	case !isFile && schemeOf(place) != "":
		return classPath
	case filepath.IsAbs(name):
		return "file:/"
	}
	return "file:"
}

// importForm has "optional:", the place, and the format of a file without an extension.
var importForm = regexp.MustCompile(`(?s)^(optional:)?(.*?)(?:\[(\.\w+)\])?$`)

// resolveImport returns the location of one item of spring.config.import. Places with ";" between
// them are one location.
func (r *service) resolveImport(in *node, p properties.Property) location {
	var parts []location
	if r.Sure(p.Position, p.Unknown) {
		for place := range strings.SplitSeq(p.Text, ";") {
			m := importForm.FindStringSubmatch(strings.TrimSpace(place))
			p.Text = m[2]
			if optional := m[1] != ""; r.isLocalFile(in, p, optional) {
				parts = append(parts, r.resolveFile(in.from, p, m[3], optional))
			}
		}
	}
	return func(profile string) (files []resource) {
		for _, part := range parts {
			files = append(files, part(profile)...)
		}
		return files
	}
}

// isLocalFile reports whether an import names a file. It deals with all others.
func (r *service) isLocalFile(in *node, p properties.Property, optional bool) bool {
	scheme := schemeOf(p.Text)
	if key := serverSwitches[scheme]; key != "" {
		r.servers = append(r.servers, serverImport{p.Position, in.Document, key, optional && r.isOff(key)})
		return false
	}
	if folder, missing := r.missingFolder(p.Text); missing && optional {
		r.warnOfMissing(p, folder)
		return false
	}
	if scheme != "" && scheme != "classpath" && scheme != "file" || strings.HasSuffix(p.Text, "/") || strings.Contains(p.Text, "*") {
		r.Refuse(p.Position, "takes settings from a server or a folder, which may change those of Redis",
			"load a copy of the file that has the service's settings of Redis in place of this import")
		return false
	}
	return true
}

// resolveFile returns the location of a file with those of its profiles. hint is the extension that
// the import names, if any.
func (r *service) resolveFile(from resource, p properties.Property, hint string, optional bool) location {
	file := resource{extension: hint, way: wayOf(p.Text), bare: !strings.Contains(p.Text, "/"), by: p.Position}
	if schemeOf(p.Text) == "" && !filepath.IsAbs(p.Text) {
		file.way, file.bare = from.way, file.bare && from.bare
		p.Text = r.besideImporter(from, p, optional)
	}
	path := r.locate(p, optional)
	extension := ""
	if hint == "" {
		extension = filepath.Ext(p.Text)
	}
	for _, place := range r.placesOf(p.Text) {
		f, _ := familyOf(place)
		r.imported = append(r.imported, f.profiles()...)
	}
	return func(profile string) []resource {
		file.path = path
		if profile != "" {
			variant := p
			variant.Text = strings.TrimSuffix(p.Text, extension) + "-" + profile + extension
			if file.path = ""; r.Path != "" && slices.ContainsFunc(r.placesOf(variant.Text), javafile.IsFile) {
				file.path = r.locate(variant, true)
			}
		}
		if file.path == "" {
			return nil
		}
		return []resource{file}
	}
}

// besideImporter returns the place of an import without a scheme. If the file is only where Spring
// does not look, a service with an optional import starts without it.
func (r *service) besideImporter(from resource, p properties.Property, optional bool) string {
	place, beside := classPath+p.Text, filepath.Join(filepath.Dir(from.path), p.Text)
	if r.Path == "" {
		return place
	}
	elsewhere := slices.ContainsFunc(r.placesOf(place), javafile.IsFile)
	if javafile.IsFile(beside) || !elsewhere {
		// Spring looks in the working folder if it knows no folder of the importing file.
		place, elsewhere = "file:"+javafile.Absolute(beside), javafile.IsFile(beside) && from.bare && from.way == classPath
	}
	if elsewhere && optional {
		r.Doubt(p.Position, "names "+javafile.Quote(p.Text)+", which is not where Spring looks for it", "write classpath: or file: before it")
	}
	return place
}

var schemeForm = regexp.MustCompile(`^([a-z][a-z*+-]+):`)

func schemeOf(place string) string {
	if m := schemeForm.FindStringSubmatch(place); m != nil {
		return m[1]
	}
	return ""
}

// placesOf returns where a local file may be. The class path is taken to be the folder of the
// loaded file. The service's working folder is either that or ours.
func (r *service) placesOf(text string) (places []string) {
	scheme := schemeOf(text)
	name := strings.TrimPrefix(text, scheme+":")
	if filepath.IsAbs(name) && (scheme == "file" || scheme == "" && javafile.IsFile(name)) {
		return []string{filepath.Clean(name)}
	}
	if scheme == "file" {
		places = []string{filepath.Clean(name)}
	}
	if r.Path != "" {
		places = append(places, filepath.Join(r.folder, name))
	}
	return places
}

// locate returns the file that a property names, or "" after a message.
func (r *service) locate(p properties.Property, optional bool) string {
	scheme := schemeOf(p.Text)
	name, places := strings.TrimPrefix(p.Text, scheme+":"), r.placesOf(p.Text)
	switch {
	case r.Path == "" && !optional:
		r.Refuse(p.Position, "names another file, but only this text was given", "use LoadFile with the path of this one")
		return ""
	case scheme != "" && scheme != "file" && scheme != "classpath":
		r.Refuse(p.Position, "is not the name of a local file", "load a copy of the file that it names")
		return ""
	}
	found := slices.DeleteFunc(slices.Clone(places), func(path string) bool { return r.Path == "" || !javafile.IsFile(path) })
	switch {
	case len(found) == 2 && !sameFile(found[0], found[1]):
		r.Refuse(p.Position, "may mean "+found[0]+" or "+found[1], "write the whole path")
	case len(found) > 0:
		return found[0]
	case optional:
		r.warnOfMissing(p, name)
	default:
		r.Refuse(p.Position, "names a file that is not at "+strings.Join(places, " or "), "copy it there")
	}
	return ""
}

func (r *service) warnOfMissing(p properties.Property, name string) {
	r.Warn(p.Position, "names "+javafile.Quote(name)+", which is not here; if the Java service has it, copy it")
}

// missingFolder returns the local folder that an import names, and whether it is in none of the
// places where locate looks.
func (r *service) missingFolder(place string) (folder string, missing bool) {
	scheme := schemeOf(place)
	if !strings.HasSuffix(place, "/") || scheme != "configtree" && scheme != "file" {
		return "", false
	}
	folder, _, _ = strings.Cut(place[len(scheme)+1:], "*")
	places := []string{filepath.Clean(folder)}
	if r.Path != "" && !filepath.IsAbs(folder) {
		places = append(places, filepath.Join(r.folder, folder))
	}
	return folder, !slices.ContainsFunc(places, func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
