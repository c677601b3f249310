package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/redlatch/redlatch/tools/internal/events"
)

const (
	// shortSkip is in the message with which size.NotShort skips a test.
	shortSkip = "-short starts no real server"
	// testsPerLine is how many tests of one package end between two lines of progress.
	testsPerLine = 200
)

// follow judges a run while it goes on, and reports whether all is well. It writes the progress to
// out, then the faults, and the count as the last line.
func follow(run io.Reader, out io.Writer) bool {
	v := verdict{written: map[string]excerpt{}, short: true}
	p := progress{out: out, ended: map[string]int{}, written: map[string]string{}}
	if err := events.Read(run, func(e events.Event) { v.add(e); p.add(e) }); err != nil {
		v.faults = append(v.faults, err.Error())
	}
	faults := v.finish()
	for _, fault := range faults {
		fmt.Fprintln(out, "testaudit:", fault)
	}
	failed := v.failed
	if failed == 0 {
		failed = len(faults) // a run that did not compile must not end with "0 failed"
	}
	fmt.Fprintf(out, "%d passed, %d failed\n", v.passed, failed)
	return len(faults) == 0
}

// progress prints a line for each package, and further lines while a large package runs.
type progress struct {
	out     io.Writer
	ended   map[string]int    // tests that passed or failed, by package
	written map[string]string // output outside of any test, by package
}

func (p progress) add(e events.Event) {
	name := strings.TrimPrefix(e.Package, "github.com/redlatch/")
	switch {
	case e.Action == events.Raw, e.Action == events.BuildOutput:
		fmt.Fprint(p.out, e.Output)
	case e.Test != "":
		if e.Action != events.Pass && e.Action != events.Fail {
			return
		}
		p.ended[name]++
		if p.ended[name]%testsPerLine == 0 {
			fmt.Fprintf(p.out, "      %s: %d tests so far\n", name, p.ended[name])
		}
	case e.Action == events.Output:
		p.written[name] += e.Output
	case e.Action == events.Pass:
		fmt.Fprintf(p.out, "ok    %s: %d in %.1f s\n", name, p.ended[name], e.Elapsed)
	case e.Action == events.Fail:
		fmt.Fprint(p.out, p.written[name]) // such as why the JVM did not start; ends with FAIL
	}
}
