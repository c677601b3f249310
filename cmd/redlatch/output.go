package main

import (
	"io"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// printJSON writes a value over several lines.
func printJSON(out io.Writer, v any) error { return writeJSON(out, v, "  ") }

// printLine writes a value as one line of JSON.
func printLine(out io.Writer, v any) error { return writeJSON(out, v, "") }

func writeJSON(out io.Writer, v any, indent string) error {
	text, err := printable.JSON(v, indent)
	if err == nil {
		_, err = out.Write(text)
	}
	return exit(exitUnavailable, err)
}

// noteText shows the note of a holder on one line, after a separator. It is empty without a note.
// Anybody who can take a lock can write one, so nothing in it may reach a terminal as it is.
func noteText(separator, note string) string {
	if note == "" {
		return ""
	}
	return separator + "note: " + printable.Line(note)
}

// printLines writes each value as one line of JSON.
func printLines[T any](out io.Writer, values []T) error {
	for _, v := range values {
		if err := printLine(out, v); err != nil {
			return err
		}
	}
	return nil
}
