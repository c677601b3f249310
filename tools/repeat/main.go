// Repeat looks for tests that fail by chance. It repeats the tests of some folders under -short,
// and prints each test that has failed, with its rate.
//
//	repeat [-count n] [-time d] [-since commit] [-root folder] FOLDER…
//
// Each test gets about the same time, so the fastest tests run most often. A test runs in a process
// of its own, so a crash, a hang or a leaked goroutine counts against the right test. The output of
// each failure stays in .build/repeat.
//
// Repeat exits 1 if a test or a build has failed. The end of the time is no failure, even if some
// tests have not run yet.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// options say which tests to repeat, and for how long.
type options struct {
	root    string
	folders []string      // relative to root
	since   string        // a commit; if set, only the tests that have changed since then run
	count   int           // the most runs of one test; 0 for no limit
	time    time.Duration // includes the builds; 0 for no limit
	hang    time.Duration // the least time after which a process counts as hung
	jobs    int           // processes at a time
}

var errFailures = errors.New("tests or builds have failed")

func main() {
	// Twice the processors, because some tests wait, and a busy machine shows more races.
	o := options{hang: time.Minute, jobs: 2 * runtime.GOMAXPROCS(0)}
	flag.StringVar(&o.root, "root", "..", "the repository's `folder`")
	flag.StringVar(&o.since, "since", "", "repeat only the tests that were added or edited since this `commit`")
	flag.IntVar(&o.count, "count", 0, "run each test at most `n` times")
	flag.DurationVar(&o.time, "time", 0, "end after this time, which includes the builds")
	flag.Parse()
	o.folders = flag.Args()
	if len(o.folders) == 0 || o.count < 0 || o.time < 0 || o.count == 0 && o.time == 0 {
		fmt.Fprintln(os.Stderr, "repeat: name some folders, and a positive -count or -time")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := errors.Join(repeat(ctx, o, os.Stdout), context.Cause(ctx))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "repeat:", err)
		os.Exit(1)
	}
}

// repeat runs the tests, and writes each failure and then the summary to out.
func repeat(ctx context.Context, o options, out io.Writer) error {
	if o.time > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.time)
		defer cancel()
	}
	suites, err := chooseSuites(o)
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "repeat")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	logs := filepath.Join(o.root, logFolder)
	if err := errors.Join(os.RemoveAll(logs), os.MkdirAll(logs, 0o750)); err != nil {
		return err
	}
	q := &queue{options: o, out: out, scratch: scratch, unbuilt: suites}
	q.work(ctx)
	q.printRates()
	if q.failures > 0 {
		return errFailures
	}
	return nil
}

// chooseSuites returns a suite for each folder that has tests to repeat.
func chooseSuites(o options) ([]*suite, error) {
	byFolder := make(map[string]*suite)
	for _, folder := range o.folders {
		folder = filepath.Clean(folder)
		byFolder[folder] = &suite{folder: folder, dir: filepath.Join(o.root, folder)}
	}
	if o.since != "" {
		changed, err := changedTests(o.root, o.since)
		if err != nil {
			return nil, err
		}
		for folder, s := range byFolder {
			if s.only = changed[folder]; len(s.only) == 0 {
				delete(byFolder, folder)
			}
		}
	}
	// The order of a map varies, so runs that lack the time for all suites choose different ones.
	return slices.Collect(maps.Values(byFolder)), nil
}
