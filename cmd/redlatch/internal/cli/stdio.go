// Package cli has what every command needs: standard streams, errors with exit codes, JSON output,
// checks of arguments, and signals.
package cli

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Stdio holds the standard streams of a command. The child process of "run" inherits the streams
// that are files.
type Stdio struct {
	In       io.Reader
	Out, Err io.Writer
	Alone    bool // the command has the process to itself; false when a test calls it directly
}

// ProcessStdio returns the standard streams of this process.
func ProcessStdio() Stdio { return Stdio{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Alone: true} }

// Say writes one line to stderr.
func (s Stdio) Say(text string) { fmt.Fprintln(s.Err, printable.Line("redlatch: "+text)) }

// Terminal returns w as a file, and reports whether w is a terminal.
func Terminal(w io.Writer) (*os.File, bool) {
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// TerminalWidth returns the number of columns of w, or 0 if w is not a terminal.
func TerminalWidth(w io.Writer) int {
	f, interactive := Terminal(w)
	if !interactive {
		return 0
	}
	width, _, _ := term.GetSize(int(f.Fd()))
	return width
}

// CanAnswer reports whether r is a terminal, at which a user can answer prompts.
func CanAnswer(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
