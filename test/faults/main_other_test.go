//go:build !unix

package faults_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m) }
