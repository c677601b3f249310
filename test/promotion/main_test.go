// Package promotion_test has the basic failover of each topology, and few enough cases to run with
// the race detector. The other cases are in test/failover.
package promotion_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) {
	conn.ReplaceDNS(lookUp)
	fixture.Main(m)
}
