package redissonyaml

import (
	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/yamltree"
)

// NameMapper is what the Java service does with the name of a lock. Zero means nothing.
type NameMapper struct {
	Prefix  string          // of Redisson's PrefixNameMapper
	Unknown *javafile.Fault // set: only Java can run it. It is a fault unless the program has a mapper

	at javafile.Position
}

// readNameMapper reads the mapper. The one at the top level is read last and wins, unless it is the
// default, as in Redisson 4.
func (r *Reader) readNameMapper(v yamltree.Value) {
	switch {
	case v.Absent(), v.ClassName() == "DefaultNameMapper":
	case v.Class == "org.redisson.config.PrefixNameMapper": // the whole name: services have such classes, too
		r.File.NameMapper = NameMapper{at: v.Position}
		for _, entry := range r.tree.Entries(v) {
			if entry.Name != "prefix" {
				r.Refuse(v.Position, "has another key than prefix", "PrefixNameMapper has only that one")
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

// UnknownMapper notes that Java maps names in a way that only Java can run.
func (r *Reader) UnknownMapper(at javafile.Position, what string) {
	advice := r.Advise("NameMapper", "set Config.NameMapper to a function that gives the same names, "+
		"such as config.PrefixMapper, or to config.Unmapped if the program uses the names in Redis")
	r.File.NameMapper = NameMapper{at: at, Unknown: &javafile.Fault{Field: at.String(), Value: what, Allowed: advice, Sentence: true}}
}

func (r *Reader) warnOfMapper() {
	if m := r.File.NameMapper; m.Unknown != nil {
		r.Warn(m.at, m.Unknown.Value+"; "+m.Unknown.Allowed)
	}
}

// readCodec reads the class from a tag, or from the key "class" that the JSON of Redisson 3 has.
func (r *Reader) readCodec(v yamltree.Value) {
	r.File.Codec = v.Class
	for _, entry := range r.tree.Entries(v) {
		if class, _ := entry.Scalar(); entry.Name == "class" && yamltree.IsClass(class) {
			r.File.Codec = class
		}
	}
}
