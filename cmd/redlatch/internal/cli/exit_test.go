package cli

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsAreOneLineUnlessABuildToolWroteThem(t *testing.T) {
	require.Equal(t, "redlatch: a; b; c", Message(Exit(1, errors.Join(errors.New("redlatch: a"), errors.New("b"), errors.New("c")))))
	require.Equal(t, "redlatch: it failed\n1\n2\n3\n4", Message(Exit(1, errors.New("javaagent: it failed\n1\n2\n3\n4"))))
	require.Empty(t, Message(&ExitError{Code: 3}))
}
