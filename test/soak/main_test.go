//go:build unix

package soak

import (
	"fmt"
	"os"
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// TestMain also serves as the program whose processes have the workers.
func TestMain(m *testing.M) {
	if text := os.Getenv(envSettings); text != "" {
		if err := runProcess(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	fixture.Main(m)
}
