//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionFlagSaysTheSameAsTheCommand(t *testing.T) {
	_, want, _ := here(t, "version")
	code, said, _ := here(t, "--version")
	require.Zero(t, code)
	require.Equal(t, want, said)
	require.Contains(t, said, "redlatch "+thisBuild().Version)
}
