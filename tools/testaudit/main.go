// Testaudit judges a finished test run by its record, a file that `go test -json` or `gotestsum
// --jsonfile` wrote.
//
//	testaudit [-allow FILE] RECORD
//
// It exits 1 when
//
//   - a test failed: it names the test once more, with the end of its output, since the runner's
//     report ends with the logs of the test's servers;
//   - a package failed, as by a timeout: it names the tests that did not end;
//   - a test was skipped that the allow list does not name: a skipped test proves nothing, and a
//     missing server or JDK must be seen as the failure it is;
//   - no test ran at all.
//
// The allow list holds one "import/path TestName" per line; what follows a # is a comment.
// Testaudit prints nothing when all is well, so that the runner's own summary stays the last thing
// on the screen.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/redlatch/redlatch/tools/internal/events"
)

func main() {
	allow := flag.String("allow", "", "`file` that names the tests which may be skipped")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: testaudit [-allow FILE] RECORD")
		os.Exit(2)
	}
	faults, err := audit(flag.Arg(0), *allow)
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
func audit(record, allow string) ([]string, error) {
	allowed, err := readAllowed(allow)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(record)
	if err != nil {
		return nil, fmt.Errorf("open the record of the run: %w", err)
	}
	defer file.Close()
	return judge(file, allowed)
}

func judge(record io.Reader, allowed map[string]bool) ([]string, error) {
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
			if !allowed[test] {
				faults = append(faults, test+" was skipped; a test that cannot run must fail")
			}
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

func readAllowed(path string) (map[string]bool, error) {
	if path == "" {
		return nil, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the allow list: %w", err)
	}
	defer file.Close()

	allowed := map[string]bool{}
	lines := bufio.NewScanner(file)
	for number := 1; lines.Scan(); number++ {
		entry, _, _ := strings.Cut(lines.Text(), "#")
		fields := strings.Fields(entry)
		if len(fields) == 0 {
			continue
		}
		if len(fields) != 2 {
			return nil, fmt.Errorf("%s:%d: %q is not of the form \"import/path TestName\"", path, number, entry)
		}
		allowed[fields[0]+" "+fields[1]] = true
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read the allow list: %w", err)
	}
	return allowed, nil
}
