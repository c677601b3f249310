// Package cost_test counts what locks cost: requests, allocations, goroutines and memory.
package cost_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
