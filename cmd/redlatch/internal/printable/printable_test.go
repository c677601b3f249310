package printable_test

import (
	"encoding/json"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// nasty are names that a lock can have.
var nasty = []string{
	"order:1001", "Bestellung:größe", "", " ", "two words", "it's", `a"b`, `a\b`, "a\nb\tc\r", "\x1b]0;title\x07", "\x1b[2J",
	"c1 \u009b2J", "del\x7f", "\u202egnirts", "\xff\xfe\x80", "zero\u200bwidth", "tag\U000e0041", "$(reboot)", "日本語",
}

func TestJSONHasNoControlCharactersAndKeepsTheText(t *testing.T) {
	for _, name := range nasty {
		encoded, err := printable.JSON(map[string]string{"name": name}, "")
		require.NoError(t, err)
		for _, r := range string(encoded[:len(encoded)-1]) {
			require.True(t, unicode.IsPrint(r), "%q", encoded)
		}
		var back map[string]string
		require.NoError(t, json.Unmarshal(encoded, &back))
		if name != "\xff\xfe\x80" { // JSON has no such text
			require.Equal(t, name, back["name"])
		}
	}
}
