package render

import (
	"regexp"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// CommandIndent stands before a command that the tool proposes.
const CommandIndent = "    "

// HintLines are the hints for a terminal of that width; 0 is no limit. A command stays on one line,
// so that it can be copied.
func HintLines(hints []locks.Hint, width int) (lines []string) {
	for _, h := range hints {
		lines = append(lines, strings.Split(Wrap("* "+printable.Line(h.Text), width), "\n")...)
		if h.Command != "" {
			lines = append(lines, "  "+h.Purpose+":", CommandIndent+h.Command)
		}
	}
	return lines
}

// shellWord matches a word of a command that the tool proposes.
var shellWord = regexp.MustCompile(`(?:\$'(?:\\.|[^'\\])*'|'[^']*'|[^ '])+`)

// WrapCommand breaks a command into lines that a shell reads as one, for a screen that does not wrap
// lines by itself. It never shows a part of a command, which could name another lock.
func WrapCommand(command string, width int) (lines []string) {
	const end = ` \`
	line := CommandIndent
	for i, word := range shellWord.FindAllString(command, -1) {
		switch {
		case i == 0:
			line += word
		case ansi.StringWidth(line+" "+word+end) <= width:
			line += " " + word
		default:
			lines = append(lines, line+end)
			line = CommandIndent + "  " + word
		}
	}
	lines = append(lines, line)
	if slices.ContainsFunc(lines, func(line string) bool { return ansi.StringWidth(line) > width }) {
		return []string{ansi.Truncate(CommandIndent+"(too long for this screen; redlatch inspect prints it)", width, "…")}
	}
	return lines
}

// Wrap breaks a text at spaces only, so that names and owners stay whole. Without a width above
// 0, it stays one line.
func Wrap(text string, width int) string {
	if width <= 0 {
		return text
	}
	words := strings.Split(text, " ")
	lines := words[:1:1]
	for _, word := range words[1:] {
		if last := len(lines) - 1; ansi.StringWidth(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
