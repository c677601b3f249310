package javafile

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// Position is a place in the file. The zero Position means that the file does not have the setting.
type Position struct {
	Key  string // with the section before it: "singleServerConfig.timeout"
	Line int    // counted from 1, after all variables are replaced by their values; 0: no file has it
	File string // empty for the file that was loaded
}

// String returns the key and the line, as errors show them.
func (p Position) String() string {
	switch {
	case p.Line == 0:
		return p.Key
	case p.File != "":
		return fmt.Sprintf("%s (line %d of %s)", p.Key, p.Line, p.File)
	}
	return fmt.Sprintf("%s (line %d)", p.Key, p.Line)
}

// Warning is about a key that the reader ignores, or that Go cannot follow.
type Warning struct {
	Key  string // empty if it is not safe to show
	Line int    // 0 for a variable
	Text string
	File string // empty for the file that was loaded
}

// Fault is about a value that is wrong. No part of it shows a password.
type Fault struct {
	Field   string // the key with its line, or "the YAML"
	Value   string
	Allowed string
	// Sentence: Value goes on with a sentence that Field begins, and Allowed says what to do.
	Sentence bool
}

// Unknown says why a value can't be known here, and what to do. Zero means that it can.
type Unknown struct{ What, WayOut string }

// Doubt is about a key by which the Java service may mean another lock than the one that was read.
type Doubt struct {
	Position
	Unknown
}

// Report collects what the readers find wrong.
type Report struct {
	Warnings []Warning
	Faults   []Fault
	Doubts   []Doubt
}

// Warn reports a key that has no effect, or not the one that it seems to have.
func (r *Report) Warn(at Position, text string) {
	r.Warnings = append(r.Warnings, Warning{Key: at.Key, Line: at.Line, Text: text, File: at.File})
}

// Wrong reports a value, and what is allowed in its place.
func (r *Report) Wrong(at Position, value, allowed string) {
	r.Faults = append(r.Faults, Fault{Field: at.String(), Value: value, Allowed: allowed})
}

// Refuse reports a fault as a sentence about a key, and says what to do.
func (r *Report) Refuse(at Position, what, wayOut string) {
	r.Faults = append(r.Faults, Fault{Field: at.String(), Value: what, Allowed: wayOut, Sentence: true})
}

// Doubt reports a doubt as Refuse reports a fault. Reading goes on: the caller of LoadFile decides.
func (r *Report) Doubt(at Position, what, wayOut string) {
	if d := (Doubt{at, Unknown{what, wayOut}}); !slices.Contains(r.Doubts, d) {
		r.Doubts = append(r.Doubts, d)
	}
}

// Sure reports whether a value that is needed is known, and refuses it if not.
func (r *Report) Sure(at Position, u Unknown) bool {
	if u != (Unknown{}) {
		r.Refuse(at, u.What, u.WayOut)
	}
	return u == Unknown{}
}

// FailIn reports a fault of a whole file, if there is one.
func (r *Report) FailIn(file string, fault *Fault) {
	if fault != nil {
		fault.Field = cmp.Or(file, fault.Field)
		r.Faults = append(r.Faults, *fault)
	}
}

// Failed reports whether there is a fault.
func (r *Report) Failed() bool { return len(r.Faults) > 0 }

// FileFault is a fault of a whole file, and what to do.
func FileFault(what, wayOut string) *Fault {
	return &Fault{Field: "the YAML", Value: what, Allowed: wayOut, Sentence: true}
}

// Quote quotes a text for an error, and cuts it to a readable length.
func Quote(text string) string {
	const limit = 96
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strconv.Quote(text)
}
