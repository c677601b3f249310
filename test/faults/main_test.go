// Package faults_test has calls and holds on one server while answers are lost or late, connections
// break, and callers give up.
package faults_test

import (
	"os"
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// TestMain also serves as the program that TestStoppedProcessWakesUpWithoutBelief stops and
// continues.
func TestMain(m *testing.M) {
	if name := os.Getenv(childEnv); name != "" {
		os.Exit(runChild(name))
	}
	fixture.Main(m)
}
