package cli

import (
	"io"
	"strings"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// PrintJSON writes a value as indented JSON.
func PrintJSON(out io.Writer, v any) error { return writeJSON(out, v, "  ") }

// PrintJSONLine writes a value as one line of JSON.
func PrintJSONLine(out io.Writer, v any) error { return writeJSON(out, v, "") }

// PrintJSONLines writes each value as one line of JSON.
func PrintJSONLines[T any](out io.Writer, values []T) error {
	for _, v := range values {
		if err := PrintJSONLine(out, v); err != nil {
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
	return Exit(ExitUnavailable, err)
}

// JSONMessage is one line that "run --json" writes to stderr.
type JSONMessage struct {
	At       time.Time `json:"at"`
	Lock     string    `json:"lock,omitempty"` // absent if the arguments are wrong
	Text     string    `json:"text"`
	ExitCode int       `json:"exitCode,omitempty"` // only in the final message
}

// SayJSON writes a [JSONMessage] about a lock to stderr.
func (s Stdio) SayJSON(lock, text string) {
	s.sayJSON(lock, Reword(text), 0)
}

func (s Stdio) sayJSON(lock, text string, code int) {
	message := JSONMessage{At: time.Now(), Lock: printable.Redact(lock), Text: printable.Redact(text), ExitCode: code}
	_ = PrintJSONLine(s.Err, message) // stderr may be closed
}

// ErrorAsJSON writes err to stderr as a [JSONMessage]. It returns an error with only the exit code,
// so that the message is not printed twice.
func ErrorAsJSON(std Stdio, name string, err error) error {
	if err == nil || Message(err) == "" {
		return err
	}
	std.sayJSON(name, strings.TrimPrefix(Message(err), "redlatch: "), CodeOf(err))
	return &ExitError{Code: CodeOf(err)}
}
