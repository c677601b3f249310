package cli

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Stdio is where a command reads and writes. The command of "run" inherits those that are files.
type Stdio struct {
	In       io.Reader
	Out, Err io.Writer
	Alone    bool // the process does nothing but this command line, unlike that of a test
}

// ProcessStdio is that of this process.
func ProcessStdio() Stdio { return Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Alone: true} }

// Say writes one line to stderr.
func (s Stdio) Say(text string) { fmt.Fprintln(s.Err, printable.Line("redlatch: "+text)) }

// Terminal returns the file behind a writer if it is a terminal.
func Terminal(w io.Writer) (*os.File, bool) {
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// TerminalWidth is that of a terminal, and 0 if there is none.
func TerminalWidth(w io.Writer) int {
	f, interactive := Terminal(w)
	if !interactive {
		return 0
	}
	width, _, _ := term.GetSize(int(f.Fd()))
	return width
}

// CanAnswer says whether somebody can answer questions.
func CanAnswer(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
