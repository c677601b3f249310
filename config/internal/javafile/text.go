package javafile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxSize is the longest text that the readers accept, in bytes. Real configurations are much
// smaller. The YAML parser needs quadratic time, so a log file that is loaded by mistake would keep
// it busy for minutes.
const MaxSize = 64 << 10

// MaxDepth limits recursion, for example in a YAML anchor that contains itself. Real configurations
// are nested far less deeply.
const MaxDepth = 20

// ByteOrderMark is the optional first character of a Unicode file.
const ByteOrderMark = "\ufeff"

// Decode returns the content of a file as UTF-8, with "\n" at the end of each line. A byte order
// mark stays only if the file is UTF-8.
func Decode(raw string) (string, *Fault) {
	if len(raw) > MaxSize {
		return "", TooLong()
	}
	var order binary.ByteOrder
	switch {
	case len(raw) < 2:
	case raw[:2] == "\xff\xfe", raw[0] != 0 && raw[1] == 0:
		order = binary.LittleEndian
	case raw[:2] == "\xfe\xff", raw[0] == 0 && raw[1] != 0:
		order = binary.BigEndian
	}
	if order != nil {
		units := make([]uint16, len(raw)/2)
		for i := range units {
			units[i] = order.Uint16([]byte(raw[2*i : 2*i+2]))
		}
		raw = strings.TrimPrefix(string(utf16.Decode(units)), ByteOrderMark)
	}
	if strings.Contains(raw, "\x00") {
		return "", FileFault("is not text in UTF-8 or UTF-16", "check the path, or save it as UTF-8")
	}
	return strings.ReplaceAll(strings.ReplaceAll(raw, "\r\n", "\n"), "\r", "\n"), nil
}

// TooLong returns the fault for a text that is longer than MaxSize.
func TooLong() *Fault {
	return FileFault("is too long", fmt.Sprintf("check the path, because a configuration has at most %d bytes", MaxSize))
}

// lookAlike matches a non-ASCII space or colon next to a key. Such characters come from web pages
// and from Chinese input methods.
var lookAlike = regexp.MustCompile(`(?m)^[ \t]*(?:[\w.-]+:?)?([\x{a0}\x{3000}\x{ff1a}])`)

// HiddenCause returns a fault if the text has a character that only looks like a space or a colon,
// and nil otherwise. Such a character is hard to see, and probably causes the other faults.
func HiddenCause(text string) *Fault {
	at := lookAlike.FindStringSubmatchIndex(text)
	if at == nil {
		return nil
	}
	character, _ := utf8.DecodeRuneInString(text[at[2]:])
	return FileFault(fmt.Sprintf("has the character %U on line %d", character, 1+strings.Count(text[:at[0]], "\n")),
		"it only looks like a space or a colon, so type it again")
}

// IsJSON reports whether the text starts with "{".
func IsJSON(text string) bool {
	return strings.HasPrefix(strings.TrimLeft(text, ByteOrderMark+" \t\n"), "{")
}

// Load returns the decoded text of a file. For a missing file, it returns false and adds no fault.
func (r *Report) Load(path string) (text string, found bool) {
	if !IsFile(path) {
		return "", false
	}
	raw, err := readStart(path)
	if err != nil {
		if inner, ok := errors.AsType[*fs.PathError](err); ok {
			err = inner.Err
		}
		r.FailIn(path, FileFault("can't be read ("+err.Error()+")", "Spring reads it, so make it readable here, too"))
		return "", false
	}
	text, fault := Decode(string(raw))
	r.FailIn(path, fault)
	return text, fault == nil
}

// IsFile reports whether there is a regular file at path.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func readStart(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, MaxSize+1))
}

// Absolute returns the absolute path of a file.
func Absolute(path string) string {
	whole, _ := filepath.Abs(path) // fails only without a working directory, where relative paths fail anyway
	return whole
}
