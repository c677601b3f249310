package render

import (
	"regexp"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// CommandIndent is the indentation of a command that the tool proposes.
const CommandIndent = "    "

// HintLines formats hints, and wraps their text at width unless width is 0. Commands are not
// wrapped, so that they can be copied.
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

// WrapCommand breaks a shell command into lines that end in a backslash. If a word does not fit, it
// returns a notice in place of the command, because a truncated command could name another lock.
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

// Wrap breaks text at spaces only, so that names and owners stay whole. A width of 0 or less turns
// wrapping off.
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
