package wait_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// TestMain serves the tests in package wait too, which can't import fixture: that imports wait.
func TestMain(m *testing.M) { fixture.Main(m) }
