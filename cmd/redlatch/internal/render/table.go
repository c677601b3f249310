// Package render formats locks for people: tables that fit the terminal, the details of one lock,
// and hints.
package render

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// gap is the space between two columns. Widths in this package count terminal cells, of which a
// Chinese character takes two.
const gap = 2

// Table writes rows with aligned columns. The last cell of a row does not widen its column.
func Table(out io.Writer, rows [][]string) error {
	var widths []int
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], ansi.StringWidth(printable.Line(cell)))
		}
	}
	var text strings.Builder
	for _, row := range rows {
		last := len(row) - 1
		for i, cell := range row[:last] {
			text.WriteString(padded(printable.Line(cell), widths[i]))
		}
		text.WriteString(printable.Line(row[last]) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return cli.Exit(cli.ExitUnavailable, err)
}

// padded pads a cell to the column's width plus the gap.
func padded(cell string, width int) string {
	return cell + strings.Repeat(" ", max(width-ansi.StringWidth(cell), 0)+gap)
}

// LockTable writes a table whose first row is the header. It shortens cells to fit a terminal, but
// never for a pipe.
func LockTable(out io.Writer, rows [][]string) error {
	width := cli.TerminalWidth(out)
	if width == 0 {
		return Table(out, rows)
	}
	_, err := fmt.Fprintln(out, strings.Join(FitTable(rows, width), "\n"))
	return cli.Exit(cli.ExitUnavailable, err)
}

// shrinkableColumns lists the columns to shorten when a table is too wide, in order, each with its
// minimum width.
var shrinkableColumns = []struct {
	head  string
	width int
}{
	{"NOTE", 16}, {"CODE", 20}, {"WAITING", 10}, {"HOLDER", 16}, {"SERVER", 15}, {"NAME", 24},
	{"NOTE", 8}, {"CODE", 8}, {"HOLDER", 8}, {"SERVER", 8}, {"NAME", 8},
}

// AddColumn appends a column to a table, unless all its cells are empty. The first row is the
// header, and each further row shows one of the items.
func AddColumn[T any](rows [][]string, head string, items []T, cell func(T) string) {
	if !slices.ContainsFunc(items, func(item T) bool { return cell(item) != "" }) {
		return
	}
	rows[0] = append(rows[0], head)
	for i, item := range items {
		rows[i+1] = append(rows[i+1], cmp.Or(cell(item), "-"))
	}
}

// FitTable returns the lines of a table, shortened to width. The first row is the header.
func FitTable(cells [][]string, width int) []string {
	widths := make([]int, len(cells[0]))
	total := -gap
	for column := range widths {
		for _, row := range cells {
			widths[column] = max(widths[column], ansi.StringWidth(printable.Line(row[column])))
		}
		total += widths[column] + gap
	}
	for _, c := range shrinkableColumns {
		if column := slices.Index(cells[0], c.head); column >= 0 {
			cut := min(max(total-width, 0), max(widths[column]-c.width, 0))
			widths[column] -= cut
			total -= cut
		}
	}
	lines := make([]string, len(cells))
	for i, row := range cells {
		var line strings.Builder
		for column, text := range row {
			text = printable.Line(text)
			if cells[0][column] == "WAITING" { // keep the start, which has the count
				text = ansi.Truncate(text, widths[column], "…")
			}
			line.WriteString(padded(shortened(text, widths[column]), widths[column]))
		}
		lines[i] = ansi.Truncate(strings.TrimRight(line.String(), " "), width, "…")
	}
	return lines
}

// shortened returns text cut to width. It replaces the middle with "…" and keeps the end, because
// lock names mostly differ at the end.
func shortened(text string, width int) string {
	whole := ansi.StringWidth(text)
	if whole <= width {
		return text
	}
	head := ansi.Truncate(text, width/2, "") + "…"
	room := width - ansi.StringWidth(head)
	tail := ansi.TruncateLeft(text, whole-room, "")
	if ansi.StringWidth(tail) > room { // the cut was inside a wide character
		tail = ansi.TruncateLeft(text, whole-room+1, "")
	}
	return head + tail
}
