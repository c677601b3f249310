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
	// applicationFile has the profile, if there is one.
	applicationFile = regexp.MustCompile(`^application(?:-(.+))?\.(?:ya?ml|properties)$`)
)

// Recognizes reports whether a file is one of Spring Boot.
func Recognizes(text, path string) bool {
	text = strings.TrimPrefix(text, javafile.ByteOrderMark)
	return springYAML.MatchString(text) || isProperties(text, path) || javafile.IsJSON(text) && springJSON.MatchString(text) ||
		applicationFile.MatchString(filepath.Base(path)) && !anySection.MatchString(text)
}

func isProperties(text, path string) bool {
	switch filepath.Ext(path) {
	case ".properties":
		return true
	case ".yml", ".yaml":
		return false
	}
	return springProperties.MatchString(strings.TrimPrefix(text, javafile.ByteOrderMark))
}

// family is the files that Spring reads together. Of each list, the last wins.
type family struct {
	folders    []string
	name       string
	extensions []string
	profile    string // of the file that was loaded
}

// familyOf returns the family of a file. With another name than "application", the service names
// the file itself, and then Spring looks only for the profiles of that file.
func familyOf(path string) family {
	folder, name := filepath.Split(path)
	m := applicationFile.FindStringSubmatch(name)
	switch {
	case path == "":
		return family{}
	case m == nil:
		return family{[]string{folder}, strings.TrimSuffix(name, filepath.Ext(name)), []string{filepath.Ext(name)}, ""}
	}
	folders := []string{folder, filepath.Join(folder, "config")}
	if whole, _ := filepath.Abs(folder); filepath.Base(whole) == "config" {
		folders = []string{filepath.Join(folder, ".."), folder}
	}
	return family{folders, "application", []string{".yaml", ".yml", ".properties"}, m[1]}
}

// paths returns the files of a profile, or for "" those without one. They need not exist.
func (f family) paths(profile string) (paths []string) {
	name := f.name
	if profile != "" {
		name += "-" + profile
	}
	for _, folder := range f.folders {
		for _, extension := range f.extensions {
			paths = append(paths, filepath.Join(folder, name+extension))
		}
	}
	return paths
}

// profiles returns those that have a file.
func (f family) profiles() (profiles []string) {
	for _, folder := range f.folders {
		entries, _ := os.ReadDir(filepath.Clean(folder)) // the folder config is mostly not there
		for _, entry := range entries {
			extension := filepath.Ext(entry.Name())
			profile, ok := strings.CutPrefix(strings.TrimSuffix(entry.Name(), extension), f.name+"-")
			if ok && slices.Contains(f.extensions, extension) {
				profiles = append(profiles, profile)
			}
		}
	}
	return profiles
}

// service has the properties that Spring gives to the code of a service.
type service struct {
	javafile.Options
	*javafile.Report
	spring *properties.Sources

	imported      []string // the files that spring.config.import has named
	serverImports []serverImport
}

func load(text string, o javafile.Options, report *javafile.Report) *service {
	r := &service{Options: o, Report: report}
	r.loadSpring(text)
	return r
}

// setting returns the property of a name. Its text is empty if there is none, or after a fault.
func (r *service) setting(name string) properties.Property {
	p, _ := properties.LookUp(name, r.spring.All()...)
	if p = r.spring.Resolved(p); !r.Sure(p.Position, p.Unknown) {
		p.Text = ""
	}
	return p
}

// settings is setting for a list.
func (r *service) settings(name string, in ...properties.Source) []properties.Property {
	return slices.DeleteFunc(r.spring.Words(properties.LookUpList(name, in...)), func(p properties.Property) bool { return !r.Sure(p.Position, p.Unknown) })
}

// loadSpring fills r.spring with the documents that count, in Spring's order. text is the content
// of the file that was loaded.
func (r *service) loadSpring(text string) {
	r.spring = &properties.Sources{Env: properties.FromEnv(r.Environment())}
	r.loadStart()
	f := familyOf(r.Path)
	var docs []*properties.Document
	if r.Path == "" {
		docs = r.parseSpring(text, "", isProperties(text, ""))
	}
	for _, path := range f.paths("") {
		docs = append(docs, r.loadMember(path, text)...)
	}
	if len(docs) == 1 && !applicationFile.MatchString(filepath.Base(r.Path)) {
		f.profile = r.soleProfile(docs[0]) // it is the text or a copy of application-<profile>.yml
	}
	// Documents without a condition, and what they import, say which profiles are active.
	always := func(d *properties.Document) bool { return len(condition(d)) == 0 }
	r.spring.Files = filter(docs, always)
	docs = r.withImports(docs, always)
	r.spring.Files = filter(docs, always)
	// Who loads application-prod.yml means that profile. Placeholders must see it too, also those
	// in the imports above.
	if f.profile != "" && len(r.Profiles) == 0 && r.leftOut(f.profile) {
		*r.Report, r.imported, r.serverImports = javafile.Report{}, nil, nil
		r.Profiles = []string{f.profile}
		r.loadSpring(text)
		return
	}
	known := f.profiles()
	for _, d := range docs {
		for _, expression := range properties.Texts(r.spring.Words(condition(d))) {
			known = append(known, profilesIn(expression)...)
		}
	}
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	active := r.profiles(f.profile, known)
	r.warnOfUnknownProfiles(active, known)
	profiles := properties.Texts(active)
	for _, profile := range profiles {
		for _, path := range f.paths(profile) {
			docs = append(docs, r.loadMember(path, text)...)
		}
	}
	first := r.spring.Files
	docs = filter(docs, func(d *properties.Document) bool { return r.counts(d, profiles) })
	r.spring.Files = docs
	docs = r.withImports(docs, func(d *properties.Document) bool { return !slices.Contains(first, d) && r.counts(d, profiles) })
	r.spring.Files = filter(docs, func(d *properties.Document) bool { return r.counts(d, profiles) })
	r.checkServerImports()
	inactive := slices.DeleteFunc(known, func(p string) bool { return slices.Contains(profiles, p) })
	r.checkDocuments(first, inactive)
	r.checkBootstrap(f, profiles, inactive)
}

func filter(docs []*properties.Document, keep func(*properties.Document) bool) []*properties.Document {
	return slices.DeleteFunc(slices.Clone(docs), func(d *properties.Document) bool { return !keep(d) })
}

// loadStart reads what the service gets at its start and what comes before its environment.
func (r *service) loadStart() {
	if len(r.Profiles) > 0 {
		d := &properties.Document{}
		d.Add(properties.Property{Position: javafile.Position{Key: activeProfiles}, Text: strings.Join(r.Profiles, ",")})
		r.spring.Above = append(r.spring.Above, d)
	}
	if json := r.Environment()["SPRING_APPLICATION_JSON"]; strings.TrimSpace(json) != "" {
		for _, parsed := range r.parseSpring(json, "$SPRING_APPLICATION_JSON", false) {
			d := &properties.Document{}
			for _, p := range parsed.Properties {
				if !p.Null { // here it hides nothing
					d.Add(p)
				}
			}
			r.spring.Above = append(r.spring.Above, d)
		}
	}
	for _, name := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import"} {
		p, _ := properties.LookUp(name, r.spring.All()...)
		if p.Text != "" && (r.Path == "" || strings.TrimPrefix(strings.TrimPrefix(p.Text, "optional:"), "file:") != r.Path) {
			r.Refuse(p.Position, "names further files of the Java service",
				"load the one with the settings of Redis, in an environment without this variable")
		}
	}
}

// warnOfUnknownProfiles reports profiles that change nothing. A name may be misspelt, or its file
// may not have been copied.
func (r *service) warnOfUnknownProfiles(active []properties.Property, known []string) {
	if len(active) == 0 || slices.ContainsFunc(active, func(p properties.Property) bool { return p.Key == "" || slices.Contains(known, p.Text) }) {
		return
	}
	text := "names " + javafile.Quote(strings.Join(properties.Texts(active), ",")) + ", for which there is no document and no file beside this one"
	if r.Path == "" {
		text += " that could be read; to have Spring's other files read, use LoadFile"
	}
	r.Warn(active[0].Position, text)
}

// checkDocuments finds what depends on the release of Spring, or on where the service runs. first
// has the documents that count without a profile, and inactive the profiles whose settings do not.
func (r *service) checkDocuments(first []*properties.Document, inactive []string) {
	var old []properties.Property
	for _, d := range r.spring.Files {
		if len(old) > 0 && slices.ContainsFunc(d.Properties, func(p properties.Property) bool { return p.File == old[0].File && aboutRedis(p) }) {
			r.Refuse(old[0].Position, "is followed by another document about Redis, and releases of Spring differ in which one wins",
				"write "+onProfile+" instead, or put the settings into one document")
		}
		if condition := listIn(d, onProfileOld); len(condition) > 0 && slices.ContainsFunc(d.Properties, aboutRedis) {
			old = condition
		}
		for _, name := range []string{activeProfiles, "spring.profiles.include"} {
			list := r.spring.Words(properties.LookUpList(name, d.Find))
			if !slices.Contains(first, d) && slices.ContainsFunc(list, func(p properties.Property) bool { return slices.Contains(inactive, p.Text) }) {
				r.Refuse(list[0].Position, "is in the settings of a profile, which Spring Boot refuses since 2.4",
					"move it to the settings without a profile, as spring.profiles.group")
			}
		}
		if platform, found := properties.LookUp(onPlatform, d.Find); found {
			for i := range d.Properties {
				d.Properties[i].Unknown = javafile.Unknown{
					What:   "counts only on a certain platform, by " + platform.String(),
					WayOut: "set " + javafile.EnvName(d.Properties[i].Key) + " in the environment to the value that the Java service has",
				}
			}
		}
	}
}

func aboutRedis(p properties.Property) bool {
	return strings.Contains(javafile.PlainName(p.Key), "redis")
}

// loadMember returns the documents of a file of the family, if it exists.
func (r *service) loadMember(path, loaded string) []*properties.Document {
	if path == filepath.Clean(r.Path) {
		return r.parseSpring(loaded, "", isProperties(loaded, path))
	}
	text, found := r.Load(path)
	if !found {
		return nil
	}
	return r.parseSpring(text, path, isProperties(text, path))
}

func (r *service) parseSpring(text, file string, flat bool) []*properties.Document {
	if flat {
		return properties.Parse(text, file)
	}
	docs, fault := properties.ParseYAML(text, file)
	r.FailIn(file, fault)
	return docs
}
