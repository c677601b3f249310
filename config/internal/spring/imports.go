package spring

import (
	"cmp"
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

// withImports puts after each of the chosen documents those that its spring.config.import names.
func (r *service) withImports(docs []*properties.Document, chosen func(*properties.Document) bool) []*properties.Document {
	var all []*properties.Document
	for _, d := range docs {
		all = append(all, d)
		if !chosen(d) {
			continue
		}
		for _, p := range r.settings("spring.config.import", d.Find) {
			all = append(all, r.withImports(r.loadImport(p), chosen)...)
		}
	}
	return all
}

// importForm has "optional:", the place, and the format of a file without an extension.
var importForm = regexp.MustCompile(`(?s)^(optional:)?(.*?)(?:\[(\.\w+)\])?$`)

func (r *service) loadImport(p properties.Property) []*properties.Document {
	m := importForm.FindStringSubmatch(p.Text)
	optional, place := m[1] != "", m[2]
	if key := serverSwitches[schemeOf(place)]; key != "" && optional {
		r.serverImports = append(r.serverImports, serverImport{p.Position, key, r.isOff(key)})
		return nil
	}
	if folder, missing := r.missingFolder(place); missing && optional {
		r.warnOfMissing(p, folder)
		return nil
	}
	if scheme := schemeOf(place); scheme != "" && scheme != "classpath" && scheme != "file" ||
		strings.HasSuffix(place, "/") || strings.Contains(place, "*") {
		r.Refuse(p.Position, "takes settings from a server or a folder, which may change those of Redis",
			"load a copy of the file that has the service's settings of Redis in place of this import")
		return nil
	}
	return r.loadImportedFile(p, place, m[3], optional)
}

// loadImportedFile reads the file of an import. hint is the extension that the import names, if
// any.
func (r *service) loadImportedFile(p properties.Property, place, hint string, optional bool) []*properties.Document {
	if p.Text = place; schemeOf(place) == "" && !filepath.IsAbs(place) { // beside the file that imports it
		p.Text = "classpath:" + place
		if beside := filepath.Join(filepath.Dir(cmp.Or(p.File, r.Path)), place); r.Path != "" && javafile.IsFile(beside) {
			p.Text = "file:" + absolute(beside)
		}
	}
	path := r.locate(p, optional)
	switch {
	case path == "":
		return nil
	case slices.Contains(r.imported, absolute(path)):
		r.Refuse(p.Position, "names "+path+" a second time", "import each file once")
		return nil
	case len(familyOf(path).profiles()) > 0 && !applicationFile.MatchString(filepath.Base(path)):
		r.Refuse(p.Position, "names "+path+", which has files for profiles beside it",
			"move their settings into documents of that file, with "+onProfile)
		return nil
	}
	r.imported = append(r.imported, absolute(path))
	text, _ := r.Load(path)
	return r.parseSpring(text, path, cmp.Or(hint, filepath.Ext(path)) == ".properties")
}

// serverSwitches has the key that turns off the imports from a server, by their scheme.
var serverSwitches = map[string]string{
	"nacos":        "spring.cloud.nacos.config.enabled",
	"configserver": "spring.cloud.config.enabled",
	"consul":       "spring.cloud.consul.config.enabled",
}

// serverImport is an optional import from a server.
type serverImport struct {
	javafile.Position
	key    string // its switch
	wasOff bool   // when the import was read; a profile can still turn it on
}

func (r *service) isOff(key string) bool {
	p, _ := properties.LookUp(key, r.spring.All()...)
	p = r.spring.Resolved(p)
	return p.Known() && strings.EqualFold(strings.TrimSpace(p.Text), "false")
}

// checkServerImports refuses those that are not turned off.
func (r *service) checkServerImports() {
	for _, i := range r.serverImports {
		if !i.wasOff || !r.isOff(i.key) {
			r.Refuse(i.Position, "takes settings from a server, which may change those of Redis",
				"if it has none for Redis, set "+javafile.EnvName(i.key)+"=false in the environment; "+
					"else load a copy of the file that has them in place of this import")
		}
	}
}

var schemeForm = regexp.MustCompile(`^([a-z][a-z*+-]+):`)

func schemeOf(place string) string {
	if m := schemeForm.FindStringSubmatch(place); m != nil {
		return m[1]
	}
	return ""
}

func absolute(path string) string {
	whole, _ := filepath.Abs(path) // without a working folder, no relative path leads anywhere
	return whole
}

// locate returns the file that a property names, or "" after a message. The class path is taken to
// be the folder of the loaded file. The service's working folder is either that or ours.
func (r *service) locate(p properties.Property, optional bool) string {
	scheme := schemeOf(p.Text)
	name := strings.TrimPrefix(p.Text, scheme+":")
	var places []string
	switch {
	case r.Path == "" && !optional:
		r.Refuse(p.Position, "names another file, but only this text was given", "use LoadFile with the path of this one")
		return ""
	case scheme == "file" && filepath.IsAbs(name), scheme == "" && filepath.IsAbs(name) && javafile.IsFile(name):
		places = []string{filepath.Clean(name)}
	case scheme == "file":
		places = []string{filepath.Clean(name)}
		fallthrough
	case scheme == "classpath", scheme == "":
		if r.Path != "" {
			places = append(places, filepath.Join(familyOf(r.Path).folders[0], name))
		}
	default:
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
		places = append(places, filepath.Join(familyOf(r.Path).folders[0], folder))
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
