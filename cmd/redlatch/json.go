package main

import (
	"io"
	"strings"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// printJSON writes a value over several lines.
func printJSON(out io.Writer, v any) error { return writeJSON(out, v, "  ") }

// printLine writes a value as one line of JSON.
func printLine(out io.Writer, v any) error { return writeJSON(out, v, "") }

// printLines writes each value as one line of JSON.
func printLines[T any](out io.Writer, values []T) error {
	for _, v := range values {
		if err := printLine(out, v); err != nil {
			return err
		}
	}
	return nil
}

func writeJSON(out io.Writer, v any, indent string) error {
	text, err := printable.JSON(v, indent)
	if err == nil {
		_, err = out.Write(text)
	}
	return exit(exitUnavailable, err)
}

// note is a line on stderr with --json.
type note struct {
	At       time.Time `json:"at"`
	Lock     string    `json:"lock,omitempty"` // absent if the arguments are wrong
	Text     string    `json:"text"`
	ExitCode int       `json:"exitCode,omitempty"` // of the last line
}

// asNote writes the error of a run as JSON. The exit code stays.
func asNote(std stdio, name string, err error) error {
	if err == nil || message(err) == "" {
		return err
	}
	_ = printLine(std.err, note{time.Now(), name, strings.TrimPrefix(message(err), "redlatch: "), codeOf(err)}) // stderr may be closed
	return &exitError{code: codeOf(err)}
}
