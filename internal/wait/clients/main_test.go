// Package clients_test tests the waiting of whole clients. In the folder of package wait, which has
// tests of its own inside, these tests would make Go compile most of the library a second time.
package clients_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
