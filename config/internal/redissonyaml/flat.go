package redissonyaml

import (
	"maps"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/properties"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// ReadFlat reads the keys of a redisson.yaml from the properties under prefix, which must end with
// a dot. Relaxed binding applies, so single-server-config means singleServerConfig.
func (r *Reader) ReadFlat(prefix string, in *properties.Sources) {
	var top []yamltree.Value
	inSection := map[string][]yamltree.Value{}
	names := in.NamesBelow(prefix)
	for _, name := range names {
		r.Spend(javafile.OnKeys, len(keys), 20) // for redissonSpelling
		list := properties.LookUpList(prefix+name, in.All()...)
		head, rest, _ := strings.Cut(name, ".")
		if section := redissonSpelling(head); sections[section].place != 0 && rest != "" {
			inSection[section] = append(inSection[section], flatValue(rest, list, in)...)
		} else {
			top = append(top, flatValue(name, list, in)...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(inSection)) {
		entries := inSection[name]
		if len(entries) == 0 {
			continue
		}
		at := entries[0].Position
		at.Key = prefix + properties.Hyphenated(name)
		section := yamltree.Mapping(at, entries)
		section.Name = name
		top = append(top, section)
	}
	r.checkVariables(prefix, names, in)
	r.doubtLogInVariables(prefix, names, in)
	r.readConfig(yamltree.Mapping(javafile.Position{}, top))
}

// HasFlat reports whether the properties below a prefix have a section of a redisson.yaml.
func HasFlat(prefix string, in *properties.Sources) bool {
	return slices.ContainsFunc(in.NamesBelow(prefix), func(name string) bool {
		head, _, _ := strings.Cut(name, ".")
		return sections[redissonSpelling(head)].place != 0
	})
}

// redissonSpelling returns a key as Redisson spells it. It returns an unknown key unchanged.
func redissonSpelling(name string) string {
	plain := javafile.PlainName(name)
	for known := range keys {
		if strings.EqualFold(known, plain) {
			return known
		}
	}
	return name
}

// flatValue converts a property to a YAML entry. It returns nil if the value is empty or "null".
func flatValue(name string, list []properties.Property, in *properties.Sources) []yamltree.Value {
	if len(list) == 0 {
		return nil
	}
	p := in.Resolved(list[0])
	if p.Known() && (p.Text == "" || p.Text == "null") {
		return nil
	}
	name, inner, _ := strings.Cut(name, ".")
	name = redissonSpelling(name)
	v := p.Value()
	switch {
	case inner != "": // a field of a Java object whose class is unknown
		v = yamltree.Mapping(p.Position, nil)
	case strings.HasSuffix(name, "Addresses"), name == "sslProtocols":
		var items []yamltree.Value
		for _, word := range in.Words(list) {
			items = append(items, word.Value())
		}
		v = yamltree.List(p.Position, items)
	case name == "codec" && !yamltree.IsClass(p.Text):
		v.Class = "(unknown)"
	// Only codecs and Redisson's default classes are recognised. Other classes may need fields, such
	// as a mapper's prefix.
	case name == "codec", yamltree.IsClass(p.Text) && strings.HasPrefix(p.Text, "org.redisson.") && strings.Contains(p.Text, ".Default"):
		v.Class = p.Text
	}
	v.Name = name
	return []yamltree.Value{v}
}

// checkVariables adds a fault for each environment variable that sets the servers, the codec or the
// name mapper, if the variable is for a profile or matches no key in the files. Such a variable's
// key is unknown, because "_" can mean "." or "-", and frameworks guess differently.
func (r *Reader) checkVariables(prefix string, names []string, in *properties.Sources) {
	plain := func(key string) string { return javafile.PlainName(javafile.Underscored(key)) }
	for _, variable := range slices.Sorted(maps.Keys(in.Env)) {
		before, rest, below := strings.Cut(plain(variable), plain(prefix))
		if !below || before != "" && variable[0] != '_' { // _PROD_… is for a profile
			continue
		}
		matters := rest == "namemapper" || rest == "codec" || strings.Contains(rest, "serverconfig") || strings.Contains(rest, "serversconfig")
		if matters && (before != "" || !slices.ContainsFunc(names, func(name string) bool { return plain(name) == rest })) {
			r.Refuse(in.Env[variable][0].Position, "does not override any key in the files, so its effect in Java is unknown",
				"add the key to the file, or remove the variable")
		}
	}
}

// doubtLogInVariables adds a doubt if an environment variable sets the top-level username or
// password, and no file mentions that key.
func (r *Reader) doubtLogInVariables(prefix string, names []string, in *properties.Sources) {
	_, placeholders := in.Deciding(prefix)
	for _, name := range []string{"username", "password"} {
		variable := javafile.EnvName(prefix + name)
		used := slices.ContainsFunc(placeholders, func(p string) bool { return javafile.EnvName(p) == variable })
		if set := in.Env[variable]; len(set) > 0 && !used && !slices.Contains(names, name) {
			r.Doubt(set[0].Position, "does not override any key in the files, so it is ignored here, but Java may log in with it",
				"add the key to the file, or remove the variable")
		}
	}
}
