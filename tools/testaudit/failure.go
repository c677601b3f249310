package main

import (
	"fmt"
	"slices"
	"strings"
)

// The limits keep a few failures within the end of a log, which may be all that CI keeps.
const (
	maxLinesPerTest    = 16
	maxLinesPerMessage = 10  // what follows is seldom more than a dump of goroutines
	maxLineLength      = 160 // in characters
)

// serverLog begins the messages in which redistest and locktest show what a server has logged.
const serverLog = ": output of the "

// excerpt is the end of what one test wrote itself. The logs of its servers are left out: they come
// last, and would hide the reason for a failure.
type excerpt struct {
	lines  []string
	left   int  // how many more lines of the current message are kept
	paused bool // it waits for its turn to run in parallel
}

// add takes the next line of the test's output.
func (e *excerpt) add(line string) {
	text := strings.Join(strings.Fields(line), " ")
	e.paused = strings.HasPrefix(text, "=== PAUSE")
	switch {
	case text == "", strings.HasPrefix(text, "=== "), strings.HasPrefix(text, "--- FAIL"):
		return
	case strings.Contains(text, serverLog):
		e.left = 0
	case !strings.HasPrefix(line, "        "): // a message begins; its other lines are indented
		e.left = maxLinesPerMessage
	}
	if e.left == 0 {
		return
	}
	e.left--
	e.lines = append(e.lines, fmt.Sprintf("%.*s", maxLineLength, text))
	e.lines = e.lines[max(0, len(e.lines)-maxLinesPerTest):]
}

// String puts a line break and an indent before each line.
func (e *excerpt) String() string {
	return strings.Join(append([]string{""}, e.lines...), "\n    ")
}

// failedPackage names a package with its tests that were still running, as after a timeout or a
// panic. written has the output of unfinished tests. Its keys are "package test".
//
// Most tests with unfinished subtests only wait for those, and would fill the list. So such parents
// are named only if no other test was running.
func failedPackage(name string, written map[string]excerpt) string {
	var running, parents []string
	for key, output := range written {
		test, ok := strings.CutPrefix(key, name+" ")
		if !ok || output.paused {
			continue
		}
		line := "did not end: " + test
		if hasSubtest(written, key) {
			parents = append(parents, line)
		} else {
			running = append(running, line)
		}
	}
	if len(running) == 0 {
		running = parents
	}
	slices.Sort(running)
	list := excerpt{lines: running[:min(len(running), maxLinesPerTest)]}
	return "package " + name + " failed" + list.String()
}

func hasSubtest(written map[string]excerpt, parent string) bool {
	for key := range written {
		if strings.HasPrefix(key, parent+"/") {
			return true
		}
	}
	return false
}
