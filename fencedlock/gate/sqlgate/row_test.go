package sqlgate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongKeyIsCutBetweenCharacters(t *testing.T) {
	require.Contains(t, new(Gate).row("x"+strings.Repeat("订", 40)), "订…]")
}
