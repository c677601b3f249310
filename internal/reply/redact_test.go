package reply

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnEchoIsRedacted(t *testing.T) {
	const (
		wrong   = "WRONGPASS invalid username-password pair or user is disabled."
		unknown = "unknown command 'AUTH', with args beginning with: "
		denied  = "DENIED Redis is running in protected mode because protected mode is enabled and no password is set"
		noRight = "NOPERM User redis has no permissions to run the 'select' command"
	)
	for _, c := range []struct{ text, password, want string }{
		{unknown + "'a b' ", "a\nb", unknown + "[redacted]"},
		{unknown + "'3' ", "", unknown + "'3' "},
		{"unsupported: AUTH pw", "pw", "unsupported: AUTH [redacted]"},
		{`bad token "0123456789ab..."`, "0123456789abcdef", `bad token "[redacted]`},
		{wrong, "pass", wrong},
		{wrong, "password", wrong},
		{wrong, "password123", wrong},
		{"WRONGPASS bad password: pass", "pass", "WRONGPASS bad password: [redacted]"},
		{"unknown command `hello`, with args beginning with: `3`", "pw", "unknown command `hello`, with args beginning with: [redacted]"},
		{denied, "password", denied},
		{noRight, "redis", noRight},
	} {
		require.Equal(t, c.want, RedactPasswordInText(c.text, c.password))
	}
}
