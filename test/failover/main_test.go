// Package failover_test has locks and semaphores while masters fail, slots move and addresses
// change.
package failover_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/topology"
)

func TestMain(m *testing.M) {
	topology.ReplaceDNS(names.lookUp)
	fixture.Main(m)
}
