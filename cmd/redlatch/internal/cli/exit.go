package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// The tool's own exit codes. Most come from sysexits.h, so that they rarely collide with the exit
// code of the command under "run".
const (
	ExitFailed      = 1   // demo: the lock did not work; inspect and others: there is no such lock
	ExitFaulty      = 2   // doctor: locks do not work, or do not protect
	ExitUsage       = 64  // EX_USAGE
	ExitUnavailable = 69  // EX_UNAVAILABLE
	ExitNotAcquired = 75  // EX_TEMPFAIL: trying later can help
	ExitLost        = 76  // EX_PROTOCOL: the lock ended before the command, or before its release
	ExitNotRunnable = 126 // as in shells
	ExitNotFound    = 127 // as in shells
	ExitSignalled   = 128 // plus the number of the signal
)

// ExitCodesHelp is the list of exit codes in the help texts.
const ExitCodesHelp = `Exit codes:
  0      success; for "run", the command itself exited with 0
  1      inspect: no holder, no permit of an expirable semaphore, no fair queue
         unlock, fair drop: nothing was changed
         demo: the lock did not work, or no worker acquired it
         doctor: there are warnings; with --lock: Java was not seen
  2      doctor: there are errors; with --lock: Java takes a different lock
  64     invalid arguments, including a damaged ticket, or a --permits value
         that differs from the semaphore's total
  69     the server (for demo --java, the JVM) is unreachable or refuses requests
  75     run, acquire: the lock was not acquired; ls: the scan timed out
  76     run: the lock ended before the command did; the command was stopped, or
         kept running without the lock; or --max-hold stopped the command
         release, extend, run --ticket: the ticket no longer holds anything
  126    run: the command cannot be executed
  127    run: the command was not found
  128+n  signal n terminated the command under "run", or redlatch itself
Any other code is the exit code of the command under "run".`

// ExitError is an error with an exit code. If err is nil, nothing is written to stderr.
type ExitError struct {
	Code int
	err  error
}

func (e *ExitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.err.Error()
}

func (e *ExitError) Unwrap() error { return e.err }

// Exit returns err with the given exit code. If err is nil or already has an exit code, Exit
// returns err unchanged.
func Exit(code int, err error) error {
	var coded *ExitError
	if err == nil || errors.As(err, &coded) {
		return err
	}
	return &ExitError{code, err}
}

// Usagef formats an error with the exit code [ExitUsage].
func Usagef(format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf(format, args...)}
}

// CodeOf returns the exit code for an error. An error without a code comes from cobra's parser, and
// so is a usage error.
func CodeOf(err error) int {
	var coded *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &coded):
		return coded.Code
	default:
		return ExitUsage
	}
}

// Message joins an error of up to joinedLines lines into one line. A longer error contains the
// output of a build tool, and keeps its line breaks.
const joinedLines = 4

// Message formats an error for stderr. It returns "" if the error is only an exit code.
func Message(err error) string {
	var coded *ExitError
	if errors.As(err, &coded) && coded.err == nil {
		return ""
	}
	text := fieldsToFlags.Replace(strings.TrimSpace(err.Error()))
	if strings.Count(text, "\n") < joinedLines {
		text = strings.ReplaceAll(text, "\n", "; ")
	}
	for _, prefix := range []string{"redlatch: ", "javaagent: "} {
		text = strings.TrimPrefix(text, prefix)
	}
	if coded == nil { // the error comes from cobra's parser
		text += "; see redlatch --help"
	}
	lines := strings.Split("redlatch: "+text, "\n")
	for i := range lines {
		lines[i] = printable.Line(lines[i])
	}
	return strings.Join(lines, "\n")
}

// LibraryError adds an exit code to an error of the library: ExitUsage for a bad name, and
// ExitUnavailable otherwise.
func LibraryError(err error) error {
	if errors.Is(err, redlatch.ErrBadName) {
		return Exit(ExitUsage, err)
	}
	return Exit(ExitUnavailable, err)
}

// Cause strips the operation and the lock's name from an error, for messages that already state
// both.
func Cause(err error) error {
	var named *redlatch.Error
	if errors.As(err, &named) {
		return named.Err
	}
	return err
}
