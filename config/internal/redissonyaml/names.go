package redissonyaml

import (
	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// NameMapper describes how the Java service maps lock names. The zero NameMapper leaves names
// unchanged.
type NameMapper struct {
	Prefix  string          // the prefix of Redisson's PrefixNameMapper
	Unknown *javafile.Fault // set if only Java can run the mapper; the program must then set Config.NameMapper

	at javafile.Position
}

// readNameMapper reads the key nameMapper. As in Redisson 4, a top-level mapper overrides the
// section's mapper, unless the top-level mapper is DefaultNameMapper.
func (r *Reader) readNameMapper(v yamltree.Value) {
	switch {
	case v.Absent(), v.ClassName() == "DefaultNameMapper":
	case v.Class == "org.redisson.config.PrefixNameMapper": // compare the package too: services have their own classes with this name
		r.File.NameMapper = NameMapper{at: v.Position}
		for _, entry := range r.tree.Entries(v) {
			if entry.Name != "prefix" {
				r.Refuse(v.Position, "has a key other than prefix", "PrefixNameMapper supports only that key")
				continue
			}
			r.File.NameMapper.Prefix, _ = r.text(entry)
		}
	case v.Class == "":
		r.UnknownMapper(v.Position, "is a Java class, which cannot be used from Go")
	default:
		r.UnknownMapper(v.Position, "is the Java class "+v.Class+", which cannot be used from Go")
	}
}

// UnknownMapper records that the Java service uses a name mapper that Go cannot reproduce.
func (r *Reader) UnknownMapper(at javafile.Position, what string) {
	advice := r.Advise("NameMapper", "set Config.NameMapper to a function that returns the same names, "+
		"such as config.PrefixMapper, or to config.Unmapped if the program already uses the names as they appear in Redis")
	r.File.NameMapper = NameMapper{at: at, Unknown: &javafile.Fault{Field: at.String(), Value: what, Allowed: advice, Sentence: true}}
}

// readCodec reads the codec's class from a YAML tag, or from the key "class" in Redisson 3's JSON
// format.
func (r *Reader) readCodec(v yamltree.Value) {
	r.File.Codec = v.Class
	for _, entry := range r.tree.Entries(v) {
		if class, _ := entry.Scalar(); entry.Name == "class" && yamltree.IsClass(class) {
			r.File.Codec = class
		}
	}
}
