package javafile

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuoteCutsBetweenCharacters(t *testing.T) {
	require.Equal(t, `"x`+strings.Repeat("订", 31)+`…"`, Quote("x"+strings.Repeat("订", 40)))
}
