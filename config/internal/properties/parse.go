package properties

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

const blanks = " \t\f"

var documentSeparator = regexp.MustCompile(`^[#!]---[ \t\f]*$`)

// Parse reads a .properties file as Spring Boot does. Every text is valid in that format.
func Parse(text, file string, budget *javafile.Budget) []*Document {
	budget.Spend(javafile.OnText, len(text), 20)
	text, marked := strings.CutPrefix(text, javafile.ByteOrderMark)
	docs := []*Document{NewDocument(budget)}
	lines := strings.Split(text, "\n")
	var commentBefore byte // the first character of the line before, if that is a comment
	for i := 0; i < len(lines); i++ {
		doc, line := docs[len(docs)-1], strings.TrimLeft(lines[i], blanks)
		switch {
		case line == "":
			commentBefore = 0
		case documentSeparator.MatchString(lines[i]) && line[0] != commentBefore:
			if len(doc.Properties) > 0 {
				docs = append(docs, NewDocument(budget))
			}
		case line[0] == '#' || line[0] == '!':
			commentBefore = line[0]
			if len(doc.Properties) == 0 && len(docs) > 1 {
				docs = docs[:len(docs)-1] // a "#---" line before a comment does not start a document
			}
		default:
			commentBefore = 0
			at := javafile.Position{Line: i + 1, File: file}
			line, i = joinLines(lines, i)
			p := parseProperty(line, at)
			if marked && at.Line == 1 {
				p.Unknown = javafile.Unknown{
					What:   "follows a byte order mark, which Spring treats as part of the key",
					WayOut: "save the file without the mark",
				}
			}
			javafile.AtMost(maxDocuments, len(docs), "documents in a file")
			doc.Add(p)
		}
	}
	return docs
}

// joinLines joins line i with its continuation lines. It also returns the index of the last line
// used.
func joinLines(lines []string, i int) (string, int) {
	var joined strings.Builder
	for ; i < len(lines); i++ {
		line := strings.TrimLeft(lines[i], blanks)
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 0 {
			joined.WriteString(line)
			break
		}
		joined.WriteString(line[:len(line)-1])
	}
	return joined.String(), i
}

func parseProperty(line string, at javafile.Position) Property {
	end := 0
	for ; end < len(line) && !strings.ContainsRune("=:"+blanks, rune(line[end])); end++ {
		if line[end] == '\\' && end+1 < len(line) {
			end++
		}
	}
	rest := strings.TrimLeft(line[end:], blanks)
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		rest = strings.TrimLeft(rest[1:], blanks)
	}
	key, _ := unescape(line[:end])
	at.Key = strings.TrimSuffix(key, "[]") // "key[]=a,b" means the same as "key=a,b"
	text, ok := unescape(rest)
	p := Property{Position: at, Text: text}
	switch {
	case !ok:
		p.Unknown = javafile.Unknown{What: `has a \u without four hexadecimal digits`, WayOut: `write \\ for a backslash`}
	case strings.ContainsFunc(rest, func(r rune) bool { return r >= utf8.RuneSelf }):
		p.Unknown = javafile.Unknown{
			What:   "has non-ASCII characters, which Java may read as ISO 8859-1",
			WayOut: `write them as \uXXXX`,
		}
	}
	return p
}

func unescape(text string) (string, bool) {
	units := make([]uint16, 0, len(text)) // two \u escapes may form a surrogate pair
	for i := 0; i < len(text); i++ {
		unit := uint16(text[i])
		if unit == '\\' && i+1 < len(text) {
			i++
			unit = uint16(text[i])
			if n := strings.IndexByte("tnrf", text[i]); n >= 0 {
				unit = uint16("\t\n\r\f"[n])
			} else if unit == 'u' {
				code, err := strconv.ParseUint(text[i+1:min(i+5, len(text))], 16, 16)
				if i += 4; err != nil || i >= len(text) {
					return "", false
				}
				unit = uint16(code)
			}
		}
		units = append(units, unit)
	}
	return string(utf16.Decode(units)), true
}
