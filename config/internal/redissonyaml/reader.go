package redissonyaml

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// Reader collects the settings while it goes through the keys.
type Reader struct {
	javafile.Options
	*javafile.Report
	File File

	env    map[string]string
	parsed properties.Cache
	tree   yamltree.Tree

	addressed     map[string]bool // the keys that have at least one address, valid or not
	retryInterval Setting[Delay]  // used only if there is no retryDelay
	hasTruststore bool

	dotted       map[string]bool     // unset variables that have a default, and a dotted name like a system property
	oddDefault   map[string]bool     // unset variables whose default Redisson would not accept
	springForm   bool                // a placeholder in Spring's syntax was already reported
	missing      []string            // the Spring placeholders that could not be resolved
	placeholders *properties.Sources // resolves Spring placeholders in the values; nil if that is not needed
}

// maxAddresses limits the addresses of a file. Redis advises at most 1000 nodes for a cluster.
const maxAddresses = 2000

// NewReader returns a reader for the settings of one client. All readers of a load share the cache
// and the budget.
func NewReader(o javafile.Options, parsed properties.Cache, budget *javafile.Budget) *Reader {
	env := o.Environment()
	maps.Copy(env, o.System) // system properties override the environment
	return &Reader{
		Options: o, Report: &javafile.Report{Budget: budget}, parsed: parsed,
		env: env, tree: yamltree.Tree{Budget: budget}, addressed: map[string]bool{},
	}
}

// Files returns the files of the service whose main file has this text.
func (r *Reader) Files(text string) properties.Files {
	return properties.Files{Options: r.Options, Report: r.Report, Text: text, Parsed: r.parsed}
}

// Finish returns the settings. If there are faults, the File still has the valid settings.
func (r *Reader) Finish() File {
	javafile.AtMost(maxAddresses, len(r.File.Addresses), "addresses")
	if m := r.File.NameMapper; m.Unknown != nil {
		r.Warn(m.at, m.Unknown.Value+"; "+m.Unknown.Allowed)
	}
	return r.File
}

// Read reads the text of a redisson.yaml. path is empty for the main file.
func (r *Reader) Read(text, path string) {
	r.tree.Path = path
	root, fault := r.tree.Parse(r.expand(text))
	r.warnOfDefaults()
	if fault != nil {
		r.FailIn(path, fault)
		return
	}
	r.readConfig(r.unwrap(root))
}

// ReadEmbedded reads a redisson.yaml that is the value of a property. missing lists the
// placeholders that could not be resolved.
func (r *Reader) ReadEmbedded(p properties.Property, missing []string) {
	path := p.File
	if p.Line == 0 {
		path = p.Key
	}
	r.tree.Built, r.missing = true, missing
	// Pad with empty lines, so that messages show the line numbers of the enclosing file.
	r.Read(strings.Repeat("\n", p.Line)+p.Text, path)
}

// ReadMapping reads the keys of a redisson.yaml that are nested under a key of another file.
func (r *Reader) ReadMapping(tree yamltree.Tree, root yamltree.Value, placeholders *properties.Sources) {
	r.tree, r.placeholders = tree, placeholders
	r.readConfig(root)
}

// ReadAs reads a resolved property as the value of one of Redisson's keys.
func (r *Reader) ReadAs(key string, p properties.Property) { keys[key].read(r, p.Value()) }

// unwrap returns the mapping under the key "redisson", where Micronaut keeps the settings. It
// returns root if that key is missing, or if root itself has a servers section.
func (r *Reader) unwrap(root yamltree.Value) yamltree.Value {
	entries := r.tree.Entries(root)
	for _, v := range entries {
		if v.Name == "redisson" && len(r.tree.Entries(v)) > 0 && !slices.ContainsFunc(entries, isSection) {
			r.Warn(v.Position, "is not a redisson.yaml key, and Redisson itself rejects it; Redlatch reads the keys nested under it")
			return v
		}
	}
	return root
}

// readConfig reads a mapping with the keys of a redisson.yaml.
func (r *Reader) readConfig(root yamltree.Value) {
	entries := r.tree.Entries(root)
	section, ok := r.findSection(entries)
	if !ok {
		return
	}
	r.File.Kind, r.File.Section = section.Name, section.Position
	r.readAll(sections[section.Name].place, r.tree.Entries(section))
	verification := r.File.TLS.Verification
	r.readAll(atTop, slices.DeleteFunc(entries, isSection))
	if r.File.TLS.Verification == VerifyAll && verification != "" {
		r.File.TLS.Verification = verification // STRICT at the top level does not override the section's value
	}

	if key := sections[section.Name].addresses; !r.addressed[key] {
		r.Refuse(section.Position, "has no "+key, "add the address of at least one server, as redis://host:port")
	}
	if r.File.RetryDelay.Value == (Delay{}) {
		r.File.RetryDelay = r.retryInterval
	}
	// If a trust store is set, Redisson checks certificates against it even with
	// sslVerificationMode: NONE.
	if r.hasTruststore && r.File.TLS.Verification == VerifyNothing {
		r.File.TLS.Verification = VerifyCA
	}
}

// warnOfDefaults warns about unset variables for which Go used the default, but Java might not.
// There are two cases. A variable with a dot in its name may be set by -D on the Java command line.
// And Redisson does not accept a default that is empty or contains ":-".
func (r *Reader) warnOfDefaults() {
	for _, name := range slices.Sorted(maps.Keys(r.dotted)) {
		r.Warn(javafile.Position{Key: "${" + name + "}"}, "falls back to its default here; if the Java service is started with -D"+name+
			", also set an environment variable with that name")
	}
	for _, name := range slices.Sorted(maps.Keys(r.oddDefault)) {
		r.Warn(javafile.Position{Key: "${" + name + "}"},
			`falls back to its default here, but Redisson leaves the variable unexpanded if the default is empty or contains ":-"`)
	}
}

// findSection returns the section that describes the servers. Unless there is exactly one such
// section, it adds a fault and returns false.
func (r *Reader) findSection(entries []yamltree.Value) (yamltree.Value, bool) {
	var found []yamltree.Value
	var names []string
	for _, v := range entries {
		if isSection(v) && !v.Empty() {
			found = append(found, v)
			names = append(names, v.String())
		}
	}
	if len(found) == 1 {
		return found[0], true
	}
	problem := "has " + strings.Join(names, " and ")
	if len(found) == 0 {
		problem = "has no section that specifies the servers" + r.sectionHint(entries)
	}
	r.FailIn(r.tree.Path, javafile.FileFault(problem, "it needs exactly one of singleServerConfig, clusterServersConfig, "+
		"sentinelServersConfig, masterSlaveServersConfig and replicatedServersConfig"))
	return yamltree.Value{}, false
}

// sectionHint names the first key that may be a misspelt section, or returns "".
func (r *Reader) sectionHint(entries []yamltree.Value) string {
	const searched = 100 // a file of Quarkus gets here too, with thousands of keys
	for _, v := range entries[:min(len(entries), searched)] {
		if near := r.nearestSection(v); near != "" && !isSection(v) {
			return fmt.Sprintf(" (did you mean %s on line %d?)", near, v.Line)
		}
	}
	return ""
}

// nearestSection suggests a correction for a misspelt section name, or returns "". It looks at the
// name first, and then at the address key inside the section.
func (r *Reader) nearestSection(v yamltree.Value) string {
	if near := r.nearestKey(atTop, v.Name); sections[near].place != 0 {
		return near
	}
	names := slices.Sorted(maps.Keys(sections))
	for _, entry := range r.tree.Entries(v) {
		for _, name := range names {
			if sections[name].addresses == entry.Name {
				return name
			}
		}
	}
	return ""
}

// overlap reports whether two keys are equal, or whether one key lies below the other key.
func overlap(a, b string) bool {
	return strings.HasPrefix(a+".", b+".") || strings.HasPrefix(b+".", a+".")
}

// readAll reads the entries of one mapping. If a key occurs twice, the last entry wins, as in
// Redisson. The properties lock.a and lock.b are entries with one name, but with different keys.
func (r *Reader) readAll(here place, entries []yamltree.Value) {
	last := map[string]int{}
	for i, v := range entries {
		if before, twice := last[v.Name]; twice && overlap(entries[before].Key, v.Key) {
			r.Warn(v.Position, fmt.Sprintf("appears twice; this one overrides the one on line %d", entries[before].Line))
		}
		last[v.Name] = i
	}
	for i, v := range entries {
		k, known := keys[v.Name]
		if winner := last[v.Name]; winner != i && (known || entries[winner].Key == v.Key) {
			continue
		}
		switch {
		case isUnspacedSetting(here, v):
			v.Key, _, _ = strings.Cut(v.Key, ":") // the rest may be a password
			r.Refuse(v.Position, "has no space after its colon, so YAML does not treat it as a setting", "add the space")
		case !known || k.where&here == 0:
			r.warnUnknown(here, v)
		case k.read != nil && !v.Null():
			k.read(r, v)
		}
	}
}

// isUnspacedSetting reports whether a key is a setting with its value, as in {database:3}. Its
// author means that value, so passing the key over would give another lock.
func isUnspacedSetting(here place, v yamltree.Value) bool {
	name, _, joined := strings.Cut(v.Name, ":")
	return joined && v.InBraces && keys[name].read != nil && keys[name].where&here != 0
}

// warnUnknown reports an unknown key, with the key that was probably meant. In a mapping in braces,
// an unknown word may be the end of a password that has a comma. Such a word is not shown.
func (r *Reader) warnUnknown(here place, v yamltree.Value) {
	near := r.nearestKey(here, v.Name)
	switch elsewhere, known := keys[v.Name]; {
	case known:
		r.Warn(v.Position, "has no meaning here and is ignored; valid locations: "+elsewhere.where.String())
	case near != "":
		r.Warn(v.Position, "is unknown and is ignored; did you mean "+near+"?")
	case v.InBraces || !plainKey.MatchString(v.Name):
		r.Warn(javafile.Position{Line: v.Line, File: v.File}, "an unknown key is ignored (not shown because it may be part of a password)")
	default:
		r.Warn(v.Position, "is unknown and is ignored")
	}
}

var (
	// variable matches Redisson's variables, ${name} and ${name:-default}. It also accepts an empty
	// default.
	variable = regexp.MustCompile(`\$\{([\w.]+)(:-[^}\n]*)?\}`)
	// springVariable matches Spring's ${name:default}, which Redisson does not replace.
	springVariable = regexp.MustCompile(`\$\{([\w.-]+):(?:[^-}\n][^}\n]*)?\}`)
	// plainKey matches text that looks like a key, and so is safe to show.
	plainKey = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*([._-][A-Za-z0-9]+)*$`)
)

// expand replaces the variables in one pass, as Redisson does, so inserted values are not expanded
// again. An unset variable stays in the text, because it may be in a comment.
func (r *Reader) expand(text string) string {
	r.tree.Unset, r.dotted, r.oddDefault = map[string]bool{}, map[string]bool{}, map[string]bool{}
	return variable.ReplaceAllStringFunc(text, func(whole string) string {
		m := variable.FindStringSubmatch(whole)
		r.Spend(javafile.OnLookUps, 10+len(r.env[m[1]]), 20)
		if value, set := r.env[m[1]]; set {
			return value
		}
		if m[2] == "" {
			r.tree.Unset[m[1]] = true
			return whole
		}
		if strings.Contains(m[1], ".") {
			r.dotted[m[1]] = true
		}
		byDefault := strings.TrimPrefix(m[2], ":-")
		if byDefault == "" || strings.Contains(byDefault, ":-") {
			r.oddDefault[m[1]] = true
		}
		return byDefault
	})
}
