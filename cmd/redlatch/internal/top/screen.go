// Package top has the table and the interactive screen of "redlatch top".
package top

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
)

var (
	bold   = lipgloss.NewStyle().Bold(true)
	dim    = lipgloss.NewStyle().Faint(true)
	chosen = lipgloss.NewStyle().Reverse(true)
	alarm  = lipgloss.NewStyle().Foreground(lipgloss.Red)
)

// Screen is the live view of top.
type Screen struct {
	ctx             context.Context
	servers         *locks.Servers
	survey          *locks.Survey
	refreshInterval time.Duration

	order         int
	filter        string
	typing        bool // the user is editing the filter
	rows          []locks.Row
	selectedName  string         // the name of the selected lock
	details       *locks.Details // the lock whose page is open; nil while the table is shown
	err           error
	width, height int
}

// NewScreen returns the live view. The parameter every is the time between refreshes, and order is
// an index into [Orders]. The screen's requests to Redis use ctx.
func NewScreen(ctx context.Context, servers *locks.Servers, survey *locks.Survey, every time.Duration, order int) *Screen {
	return &Screen{ctx: ctx, servers: servers, survey: survey, refreshInterval: every, order: order}
}

// Messages to the screen.
type (
	refreshDone struct {
		rows    []locks.Row
		details *locks.Details
		err     error
	}
	refreshDue struct{}
)

// Init starts the first refresh.
func (s *Screen) Init() tea.Cmd { return s.refresh("") }

// refresh returns a command that reads all locks. Unless name is "", the command also inspects that
// lock.
func (s *Screen) refresh(name string) tea.Cmd {
	return func() tea.Msg {
		rows, err := s.survey.Next(s.ctx)
		if name == "" || err != nil {
			return refreshDone{rows: rows, err: err}
		}
		details, err := s.servers.Inspect(s.ctx, name)
		return refreshDone{rows, &details, err}
	}
}

// Update handles key presses, resizes and the results of refreshes.
func (s *Screen) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		s.width, s.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		return s, s.handleKey(msg)
	case refreshDone:
		s.rows, s.err = msg.rows, msg.err
		if s.details != nil && msg.details != nil && msg.details.Name == s.details.Name {
			s.details = msg.details
		}
		return s, tea.Tick(s.refreshInterval, func(time.Time) tea.Msg { return refreshDue{} })
	case refreshDue:
		name := ""
		if s.details != nil {
			name = s.details.Name
		}
		return s, s.refresh(name)
	}
	return s, nil
}

func (s *Screen) handleKey(key tea.KeyPressMsg) tea.Cmd {
	if s.typing {
		s.editFilter(key)
		return nil
	}
	switch key.String() {
	case "q", "ctrl+c":
		return tea.Quit
	case "up", "k":
		s.moveSelection(-1)
	case "down", "j":
		s.moveSelection(1)
	case "s":
		s.order = (s.order + 1) % len(Orders)
	case "/":
		s.typing, s.details = true, nil
	case "esc":
		if s.details == nil {
			s.filter = ""
		}
		s.details = nil
	case "enter":
		if rows := s.visibleRows(); len(rows) > 0 {
			s.details = &locks.Details{Lock: rows[s.selectedIndex(rows)].Lock} // the next refresh fills in the rest
		}
	}
	return nil
}

// editFilter handles a key press while the user types the filter.
func (s *Screen) editFilter(key tea.KeyPressMsg) {
	switch key.String() {
	case "enter":
		s.typing = false
	case "esc":
		s.typing, s.filter = false, ""
	case "backspace":
		if letters := []rune(s.filter); len(letters) > 0 {
			s.filter = string(letters[:len(letters)-1])
		}
	default:
		s.filter += key.Key().Text
	}
}

// visibleRows returns the rows that match the filter, sorted.
func (s *Screen) visibleRows() []locks.Row {
	var rows []locks.Row
	for _, row := range s.rows {
		if strings.Contains(row.Name, s.filter) {
			rows = append(rows, row)
		}
	}
	Orders[s.order].Sort(rows)
	return rows
}

// selectedIndex returns the index of the selected lock, or 0 if that lock is gone.
func (s *Screen) selectedIndex(rows []locks.Row) int {
	return max(slices.IndexFunc(rows, func(row locks.Row) bool { return row.Name == s.selectedName }), 0)
}

func (s *Screen) moveSelection(by int) {
	if rows := s.visibleRows(); len(rows) > 0 {
		s.selectedName = rows[min(max(s.selectedIndex(rows)+by, 0), len(rows)-1)].Name
	}
}

// View draws the screen.
func (s *Screen) View() tea.View {
	var lines []string
	help := "up/down choose  enter inspect  s sort  / filter  q quit"
	if s.details != nil {
		lines, help = s.detailsPage(), "esc back  q quit"
	} else {
		lines = s.table()
	}
	room := max(s.height-1, 1)
	lines = lines[:min(len(lines), room)]
	for len(lines) < room {
		lines = append(lines, "")
	}
	view := tea.NewView(strings.Join(append(lines, dim.Render(ansi.Truncate(help, s.width, "…"))), "\n"))
	view.AltScreen = true
	return view
}

// title returns the top line: a summary of the table, or the error of the last refresh.
func (s *Screen) title(rows int) string {
	if s.err != nil {
		return alarm.Render(ansi.Truncate(printable.Line(strings.ReplaceAll(s.err.Error(), "\n", "; ")), s.width, "…"))
	}
	text := printable.Count(rows, "lock")
	switch filter := printable.Line(s.filter); {
	case s.typing:
		text += " whose names contain: " + filter + "_"
	case filter != "":
		text += fmt.Sprintf(" with %q in the name", filter)
	}
	if !s.typing {
		text += ", sorted by " + Orders[s.order].Name
	}
	return bold.Render(ansi.Truncate(text, s.width, "…"))
}

// table returns the list of locks, scrolled so that the selected lock is visible.
func (s *Screen) table() []string {
	rows := s.visibleRows()
	position := s.selectedIndex(rows)
	lines := []string{s.title(len(rows))}
	for _, line := range render.Omissions(s.survey.Omitted(), TooManyLocks) {
		lines = append(lines, ansi.Truncate(line, s.width, "…"))
	}
	first := max(position-max(s.height-len(lines)-3, 1)+1, 0) // head and help need lines too
	for i, line := range render.FitTable(Table(rows[min(first, len(rows)):]), s.width) {
		switch i {
		case 0:
			line = bold.Render(line)
		case position - first + 1:
			line = chosen.Render(line)
		}
		lines = append(lines, line)
	}
	return lines
}

// detailsPage returns the details and hints of the selected lock.
func (s *Screen) detailsPage() (lines []string) {
	if s.err != nil {
		lines = append(lines, s.title(1))
	}
	lines = append(lines, bold.Render(ansi.Truncate(printable.Text(s.details.Name), s.width, "…")))
	var text strings.Builder
	_ = render.Table(&text, render.DetailRows(s.details)) // a builder does not fail
	for line := range strings.Lines(text.String()) {
		lines = append(lines, ansi.Truncate(strings.TrimSuffix(line, "\n"), s.width, "…"))
	}
	for _, line := range render.HintLines(s.details.Hints, s.width) {
		if strings.HasPrefix(line, render.CommandIndent) {
			lines = append(lines, render.WrapCommand(line, s.width)...)
		} else {
			lines = append(lines, strings.Split(ansi.Wrap(line, s.width, ""), "\n")...)
		}
	}
	return lines
}
