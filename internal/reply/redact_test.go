package reply

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnEchoIsRedacted(t *testing.T) {
	const (
		wrong   = "WRONGPASS invalid username-password pair or user is disabled."
		unknown = "unknown command 'AUTH', with args beginning with: "
	)
	for _, c := range []struct{ text, password, want string }{
		{unknown + "'a b' ", "a\nb", unknown + "[redacted]"},
		{unknown + "'3' ", "", unknown + "'3' "},
		{"unsupported: AUTH pw", "pw", "unsupported: AUTH [redacted]"},
		{`bad token "0123456789ab..."`, "0123456789abcdef", `bad token "[redacted]`},
		{wrong, "pass", wrong},
		{wrong, "password", wrong},
		{wrong, "password123", wrong},
	} {
		require.Equal(t, c.want, RedactText(c.text, c.password))
	}
}
