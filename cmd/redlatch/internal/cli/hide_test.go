package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyArgumentsThatMayHoldAPasswordAreHidden(t *testing.T) {
	for _, c := range []struct{ previous, arg, want string }{
		{"--redis", "redis://a:1,redis://:word@b:2", "redis://a:1,redis://:word@b:2"},
		{"--redis", ":word@host", ":word@host"},
		{"--redis", "unix:///s?password=word", "unix:///s?password=word"},
		{"run", "--redis=rediss://word@host", "rediss://word@host"},
		{"-u", "redis://app:word@host", "redis://app:word@host"},
		{"env", "REDLATCH_PASSWORD=word", "REDLATCH_PASSWORD=word"},
		{"--redis", "redis://host:6379/2", ""},
		{"run", "--redis=host:6379", ""},
		{"run", "user:ann@example.com", ""},
		{"run", "--password-file=/run/secret", ""},
	} {
		require.Equal(t, c.want, secretPart(c.previous, c.arg), c.arg)
	}
}
