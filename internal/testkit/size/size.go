// Package size says how much a run of the tests takes on.
package size

import "testing"

// NotShort skips the test under -short. Whatever starts a real server, a JVM or a build calls it
// first, so that no list of the quick tests has to be kept.
func NotShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short starts no real server, JVM or build")
	}
}
