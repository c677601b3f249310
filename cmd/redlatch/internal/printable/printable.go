// Package printable makes text from a server safe to print. A lock's name can contain any bytes,
// including terminal escape sequences, line breaks and invalid UTF-8. [Text] and [Line] also hide
// the password in a server's URL.
package printable

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text quotes text as one shell word, if it needs quotes. Unprintable text gets the form $'…',
// which bash and zsh understand.
func Text(s string) string {
	s = Redact(s)
	if s != "" && strings.IndexFunc(s, special) < 0 && utf8.ValidString(s) && !expands(s) {
		return s
	}
	if Line(s) == s && !strings.Contains(s, "'") {
		return "'" + s + "'"
	}
	quoted := strconv.Quote(s)
	inner := strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
	return "$'" + strings.ReplaceAll(inner, "'", `\'`) + "'"
}

// expands reports whether a shell would expand s if s had no quotes. For example, bash expands
// {1..3}, and zsh expands =ls.
func expands(s string) bool {
	return strings.HasPrefix(s, "=") || strings.Contains(s, "{") && strings.Contains(s, "..")
}

func special(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(":/._-{}@%+=", r)
}

// Line escapes unprintable characters, including line breaks, so that text is safe to show on one
// line.
func Line(s string) string {
	s = Redact(s)
	if strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 && utf8.ValidString(s) {
		return s
	}
	quoted := strconv.Quote(s)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// JSON encodes a value so that its text can also be shown in a terminal. The encoder of the
// standard library leaves some control characters as they are, such as U+009B, which begins an
// escape sequence. An invalid byte becomes \ufffd, which the encoder of Go 1.27 does not escape.
func JSON(v any, indent string) ([]byte, error) {
	var encoded bytes.Buffer
	enc := json.NewEncoder(&encoded)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, r := range encoded.String() {
		switch {
		case unicode.IsPrint(r) && r != utf8.RuneError || r == '\n':
			out.WriteRune(r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&out, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.Bytes(), nil
}

// Count returns a number and a noun: "1 lock", "2 locks".
func Count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
