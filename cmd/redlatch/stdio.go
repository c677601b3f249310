package main

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// stdio is where a command reads and writes. The command of "run" inherits those that are files.
type stdio struct {
	in       io.Reader
	out, err io.Writer
	alone    bool // the process does nothing but this command line, unlike that of a test
}

// ownStdio is that of this process.
func ownStdio() stdio { return stdio{in: os.Stdin, out: os.Stdout, err: os.Stderr, alone: true} }

// say writes one line to stderr.
func (s stdio) say(text string) { fmt.Fprintln(s.err, printable.Line("redlatch: "+text)) }

// terminal returns the file behind a writer if it is a terminal.
func terminal(w io.Writer) (*os.File, bool) {
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// widthOf is that of a terminal, and 0 if there is none.
func widthOf(w io.Writer) int {
	f, interactive := terminal(w)
	if !interactive {
		return 0
	}
	width, _, _ := term.GetSize(int(f.Fd()))
	return width
}

// canAnswer says whether somebody can answer questions.
func canAnswer(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
