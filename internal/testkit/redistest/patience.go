package redistest

import (
	"cmp"
	"os"
	"time"

	"github.com/redlatch/redlatch/config"
)

// Timeouts of a client that are longer than a busy machine stalls. A hand-off leaves replicas a
// third of the time for an answer.
const (
	PatientTimeout     = 3 * PatientSyncTimeout
	PatientSyncTimeout = 15 * time.Second
)

// Unhurried gives patient timeouts to a config that has no Timeout: a busy machine can stall for
// longer than the defaults. Tests that are written for the virtual clock keep the defaults.
func Unhurried(cfg config.Config) config.Config {
	if cfg.Timeout == 0 && !OnVirtualClock() && !RealClockForced() {
		cfg.Timeout, cfg.SlavesSyncTimeout = PatientTimeout, cmp.Or(cfg.SlavesSyncTimeout, PatientSyncTimeout)
	}
	return cfg
}

// RealClockForced says whether the tests that are written for the virtual clock get the real one.
func RealClockForced() bool { return os.Getenv("REDLATCH_REAL_CLOCK") != "" }
