package top

import (
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

func TestTopFitsIntoTheTerminal(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("名", 100)
	s := &Screen{survey: &locks.Survey{}, width: 80, height: 10, refreshInterval: time.Second}
	for i := range 30 {
		s.rows = append(s.rows, locks.Row{Lock: locks.Lock{Name: long + string(rune('a'+i)), Kind: locks.Plain, Holders: []locks.Holder{{Owner: long}}}})
	}
	s.rows = append(s.rows, locks.Row{Lock: locks.Lock{Name: "order:1\x1b[2J", Kind: locks.Plain, Queued: 2}})
	press := func(keys ...string) string {
		for _, key := range keys {
			code, _ := utf8.DecodeRuneInString(key)
			k := tea.KeyPressMsg{Code: code, Text: key}
			switch key {
			case "down":
				k = tea.KeyPressMsg{Code: tea.KeyDown}
			case "enter":
				k = tea.KeyPressMsg{Code: tea.KeyEnter}
			}
			s.Update(k)
		}
		text := ansi.Strip(s.View().Content)
		lines := strings.Split(text, "\n")
		require.Len(t, lines, s.height)
		for _, line := range lines {
			require.LessOrEqual(t, ansi.StringWidth(line), s.width)
		}
		return text
	}
	require.Contains(t, press(), `$'order:1\x1b[2J'`, "most waiters first")
	require.NotContains(t, press(slices.Repeat([]string{"down"}, 20)...), "order:1")
	require.Contains(t, press("/", "o", "r", "d", "enter"), `1 lock with "ord" in the name, sorted by waiting`)
	require.Contains(t, press("enter"), "esc back")
}
