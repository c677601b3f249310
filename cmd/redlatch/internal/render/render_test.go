package render

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNarrowTableKeepsBothEndsOfAName(t *testing.T) {
	rows := [][]string{{"NAME", "TTL"}, {"orders:europe:warehouse:1001", "30s"}}
	require.Equal(t, "orders:europe:warehouse:1001  30s", FitTable(rows, 80)[1])
	require.Equal(t, "orders…:1001  30s", FitTable(rows, 17)[1])
}

func TestCommandIsShownWholeOrNotAtAll(t *testing.T) {
	const command = "redlatch unlock 'order 1001'"
	require.Equal(t, []string{`    redlatch unlock \`, `      'order 1001'`}, WrapCommand(command, 30))
	require.Equal(t, []string{"    (too long …"}, WrapCommand(command, 15))
}
