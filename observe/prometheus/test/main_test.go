//go:build extras

// Package alerts_test runs dozens of services on the virtual clock, and has promtool apply
// alerts.yml to their metrics.
package alerts_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
