// Package size says how much a run of the tests takes on.
package size

import (
	"os"
	"testing"
)

// Of chooses between the amount of make test and that of make test-long. Both must show the same
// thing: the long one only repeats it more often, or for longer.
func Of[T any](usual, long T) T {
	if os.Getenv("REDLATCH_LONG") != "" {
		return long
	}
	return usual
}

// NotShort skips the test under -short. Whatever starts a real server, a JVM or a build calls it
// first, so that no list of the quick tests has to be kept.
func NotShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short starts no real server, JVM or build")
	}
}
