package clip

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestLongTextIsCutBetweenCharacters(t *testing.T) {
	for _, character := range []string{"x", "é", "订", "🔒", "\x80"} {
		for offset := range utf8.UTFMax {
			text := strings.Repeat("x", offset) + strings.Repeat(character, 100)
			kept, cut := strings.CutSuffix(Text(text), "…")
			require.True(t, cut && strings.HasPrefix(text, kept))
			require.Equal(t, utf8.ValidString(text), utf8.ValidString(kept), "%q", kept)
			require.Contains(t, []int{93, 94, 95, 96}, len(kept))
		}
	}
}
