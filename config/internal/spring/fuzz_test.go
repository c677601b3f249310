package spring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// An expression and its negation never agree.
func FuzzProfileExpressions(f *testing.F) {
	for _, text := range []string{"a", "a & !(b | c)", "a & b | c", "((", "!", "a b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		profiles := []string{"a", "c"}
		matches, ok := matchProfiles(text, profiles)
		if opposite, alsoOK := matchProfiles("!("+text+")", profiles); ok && alsoOK {
			require.NotEqual(t, matches, opposite)
		}
	})
}
