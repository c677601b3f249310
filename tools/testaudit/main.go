// Testaudit judges a finished test run by its record, a file that `go test -json` or `gotestsum
// --jsonfile` wrote.
//
//	testaudit RECORD
//
// It exits 1 when
//
//   - a test failed: it names the test once more, with the end of its output, since the runner's
//     report ends with the logs of the test's servers;
//   - a package failed, as by a timeout: it names the tests that did not end;
//   - a test was skipped: a skipped test proves nothing, and a missing server or JDK must be
//     seen as the failure it is;
//   - no test ran at all.
//
// Testaudit prints nothing when all is well, so that the runner's own summary stays the last thing
// on the screen.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/redlatch/redlatch/tools/internal/events"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: testaudit RECORD")
		os.Exit(2)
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
	return judge(file)
}

func judge(record io.Reader) ([]string, error) {
	var faults []string
	ran := 0
	written := map[string]excerpt{} // of the tests that have not ended
	err := events.Read(record, func(e events.Event) {
		if e.Test == "" {
			if e.Action == events.Fail {
				faults = append(faults, failedPackage(e.Package, written))
			}
			return // a package without tests "skips" as well
		}
		test := e.Package + " " + e.Test
		output := written[test]
		switch e.Action {
		case events.Output:
			output.add(e.Output)
			written[test] = output
		case events.Pass:
			ran++
		case events.Fail:
			ran++
			faults = append(faults, test+" failed"+output.String())
		case events.Skip:
			faults = append(faults, test+" was skipped; a test that cannot run must fail")
		}
		if e.Outcome() {
			delete(written, test)
		}
	})
	if ran == 0 {
		faults = append(faults, "no test ran")
	}
	return faults, err
}
