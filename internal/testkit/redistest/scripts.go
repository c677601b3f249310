package redistest

import "testing"

// LoadScripts runs SCRIPT LOAD for each source. A server in memory gets them without a connection:
// under the race detector, sending a whole catalog costs more than most tests.
func (e *Endpoint) LoadScripts(t testing.TB, sources ...string) {
	t.Helper()
	var load func(source string) error
	if run := runningAt(e.Addr()); run != nil {
		load = func(source string) error {
			_, err := run.redis.Do("SCRIPT", "LOAD", source)
			return err
		}
	} else {
		conn := e.Dial(t)
		defer conn.Close()
		load = func(source string) error {
			_, err := conn.Do("SCRIPT", "LOAD", source)
			return err
		}
	}
	for _, source := range sources {
		if err := load(source); err != nil {
			t.Fatalf("redistest: load a script: %v", err)
		}
	}
}

// runningAt returns nil unless a server in memory runs at the address.
func runningAt(addr string) *memoryRun {
	if found, ok := memoryProcesses.Load(addr); ok {
		return found.(*memoryProcess).run.Load()
	}
	return nil
}
