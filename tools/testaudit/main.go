// Testaudit judges a finished test run by its record, a file that `go test -json` or `gotestsum
// --jsonfile` wrote.
//
//	testaudit RECORD
//	go test -json | testaudit -follow
//
// It exits 1 when
//
//   - a test failed: it names the test once more, with the end of its output, since the runner's
//     report ends with the logs of the test's servers;
//   - a package failed, as by a timeout: it names the tests that did not end;
//   - a test was skipped: a skipped test proves nothing, and a missing server or JDK must be
//     seen as the failure it is; only on macOS may a test skip, for lack of loopback addresses;
//   - no test ran at all.
//
// Testaudit prints nothing when all is well, so that the runner's own summary stays the last thing
// on the screen. With -follow it shows the progress itself, accepts the skips of -short, and ends
// with a count of the tests.
package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"github.com/redlatch/redlatch/tools/internal/events"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: testaudit RECORD|-follow")
		os.Exit(2)
	}
	if os.Args[1] == "-follow" {
		if !follow(os.Stdin, os.Stdout) {
			os.Exit(1)
		}
		return
	}
	faults, err := audit(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testaudit:", err)
		os.Exit(2)
	}
	for _, fault := range faults {
		fmt.Fprintln(os.Stderr, "testaudit:", fault)
	}
	if len(faults) > 0 {
		os.Exit(1)
	}
}

// audit returns what is wrong with the run, in the order in which it happened. An error means that
// the run could not be judged.
func audit(record string) ([]string, error) {
	file, err := os.Open(record)
	if err != nil {
		return nil, fmt.Errorf("open the record of the run: %w", err)
	}
	defer file.Close()
	v := verdict{written: map[string]excerpt{}}
	err = events.Read(file, v.add)
	return v.finish(), err
}

// verdict collects the outcomes of a run.
type verdict struct {
	short          bool // tests may skip because of -short
	passed, failed int
	faults         []string
	written        map[string]excerpt // of the tests that have not ended
}

// loopbackSkip is in the message with which redistest.NeedsLoopbackRange skips a test.
const loopbackSkip = "macOS has only the loopback address"

func (v *verdict) excusesSkip(output, system string) bool {
	return v.short && strings.Contains(output, shortSkip) || system == "darwin" && strings.Contains(output, loopbackSkip)
}

func (v *verdict) add(e events.Event) {
	if e.Test == "" {
		if e.Action == events.Fail {
			v.faults = append(v.faults, failedPackage(e.Package, v.written))
		}
		return // a package without tests "skips" as well
	}
	test := e.Package + " " + e.Test
	output := v.written[test]
	switch e.Action {
	case events.Output:
		output.add(e.Output)
		v.written[test] = output
	case events.Pass:
		v.passed++
	case events.Fail:
		v.failed++
		v.faults = append(v.faults, test+" failed"+output.String())
	case events.Skip:
		if !v.excusesSkip(output.String(), runtime.GOOS) {
			v.faults = append(v.faults, test+" was skipped; a test that cannot run must fail")
		}
	}
	if e.Outcome() {
		delete(v.written, test)
	}
}

// finish returns the faults, once the last event has been added.
func (v *verdict) finish() []string {
	if v.passed+v.failed == 0 {
		v.faults = append(v.faults, "no test ran")
	}
	return v.faults
}
