// Package javaconfig finds out which format the configuration of a Java service has, and reads it
// with the package of that format. It opens no address and applies no default: package config does
// that.
package javaconfig

import (
	"github.com/redlatch/redlatch/config/internal/javafile"
	"github.com/redlatch/redlatch/config/internal/redissonyaml"
	"github.com/redlatch/redlatch/config/internal/spring"
)

// Parse reads the text of a file. It reports all warnings and all faults. With faults, the File has
// the settings that are right.
func Parse(text string, o javafile.Options) (redissonyaml.File, javafile.Report) {
	var report javafile.Report
	r := redissonyaml.NewReader(o, &report)
	text, fault := javafile.Decode(text)
	switch {
	case fault != nil:
		r.FailIn("", fault)
	case spring.Recognizes(text, o.Path):
		spring.Read(text, r)
	default:
		r.Read(text, "")
	}
	if r.Failed() {
		r.FailIn("", javafile.HiddenCause(text))
	}
	file := r.Finish()
	return file, report
}
