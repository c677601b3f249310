package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	logFolder = ".build/repeat"
	// A batch is the runs of one test in one process. It should take batchTime, so that the start of
	// the process costs little.
	batchTime    = 250 * time.Millisecond
	maxBatchRuns = 100
	// maxFailures is enough to tell a test's rate. The test then stops filling the disk with logs.
	maxFailures = 10
	// slowdown is how many times longer than expected a batch may take on a busy machine.
	slowdown = 10
)

// test is a top-level test, example or fuzz test, with its results so far.
type test struct {
	suite    *suite
	name     string
	runs     int
	failures int
	spent    time.Duration
	running  bool
	skipped  bool
}

// rank orders the tests, the lowest first. A fast test gets a whole batch before the next test
// begins, so that even a short run repeats something.
func (t *test) rank() time.Duration {
	if t.runs == 0 {
		return batchTime
	}
	return t.spent
}

// queue decides what runs next, and collects the results. Only the goroutine of work changes it.
type queue struct {
	options
	out     io.Writer
	scratch string // a folder for the binaries and their temporary files

	unbuilt  []*suite
	tests    []*test
	failures int // of tests and of builds
}

// job runs beside other jobs, and returns the function that enters its result into the queue.
type job func(ctx context.Context) (enter func())

// work runs jobs until none is left, or ctx ends.
func (q *queue) work(ctx context.Context) {
	results := make(chan func())
	for running := 0; ; running-- {
		for ; running < q.jobs && ctx.Err() == nil; running++ {
			next := q.nextJob()
			if next == nil {
				break
			}
			go func() { results <- next(ctx) }()
		}
		if running == 0 {
			return
		}
		enter := <-results
		enter()
	}
}

// nextJob returns nil if nothing can begin now. A suite is built only when the tests of the earlier
// suites have had a batch, because the builds alone could use up the time.
func (q *queue) nextJob() job {
	var next *test
	for _, t := range q.tests {
		done := t.skipped || t.failures >= maxFailures || q.count > 0 && t.runs >= q.count
		if !done && !t.running && (next == nil || t.rank() < next.rank()) {
			next = t
		}
	}
	if len(q.unbuilt) > 0 && (next == nil || next.rank() > batchTime) {
		s := q.unbuilt[0]
		q.unbuilt = q.unbuilt[1:]
		return q.buildJob(s)
	}
	if next == nil {
		return nil
	}
	return q.batchJob(next)
}

func (q *queue) buildJob(s *suite) job {
	return func(ctx context.Context) func() {
		names, err := s.build(ctx, q.scratch, slowdown*q.hang)
		if ctx.Err() != nil {
			return func() { q.unbuilt = append(q.unbuilt, s) }
		}
		return func() {
			if err != nil {
				q.keepFailure(s.folder, "build", []byte(err.Error()))
				fmt.Fprintln(q.out, err)
			}
			for _, name := range names {
				q.tests = append(q.tests, &test{suite: s, name: name})
			}
		}
	}
}

func (q *queue) batchJob(t *test) job {
	runs, limit := 1, slowdown*q.hang
	if t.runs > 0 {
		each := max(t.spent/time.Duration(t.runs), 1)
		runs = min(max(int(batchTime/each), 1), maxBatchRuns)
		limit = q.hang + slowdown*each*time.Duration(runs)
	}
	if strings.HasPrefix(t.name, "Example") {
		runs = 1 // a process runs an example only once
	}
	if q.count > 0 {
		runs = min(runs, q.count-t.runs)
	}
	t.running = true
	return func(ctx context.Context) func() {
		began := time.Now()
		b := t.suite.run(ctx, t.name, runs, limit)
		took := time.Since(began)
		return func() {
			t.running = false
			t.skipped = b.skipped
			t.spent += took
			t.runs += b.runs
			if b.failed {
				t.failures++
				q.keepFailure(t.suite.folder, t.name, b.output)
			}
		}
	}
}

// keepFailure counts a failure, stores its output, and names it at once.
func (q *queue) keepFailure(folder, name string, output []byte) {
	q.failures++
	log := filepath.Join(logFolder, fmt.Sprintf("%d-%s.log", q.failures, name))
	fmt.Fprintf(q.out, "%s %s has failed: %s\n", folder, name, log)
	if err := os.WriteFile(filepath.Join(q.root, log), output, 0o600); err != nil {
		fmt.Fprintf(q.out, "%v\n%s", err, output)
	}
}

// printRates prints the rate of each test that has failed, and how much has run.
func (q *queue) printRates() {
	slices.SortStableFunc(q.tests, func(a, b *test) int { return cmp.Compare(a.runs, b.runs) })
	var runs []int
	total, skipped := 0, 0
	for _, t := range q.tests {
		if t.failures > 0 {
			fmt.Fprintf(q.out, "FAIL %s %s: %d of %d runs (%.3g %%)\n",
				t.suite.folder, t.name, t.failures, t.runs, 100*float64(t.failures)/float64(t.runs))
		}
		switch {
		case t.runs > 0:
			runs = append(runs, t.runs)
			total += t.runs
		case t.skipped:
			skipped++
		}
	}
	if waiting := len(q.tests) - len(runs) - skipped; waiting+len(q.unbuilt) > 0 {
		fmt.Fprintf(q.out, "no time was left for %d tests and %d further packages\n", waiting, len(q.unbuilt))
	}
	if len(runs) > 0 {
		fmt.Fprintf(q.out, "runs of one test: at least %d, median %d, at most %d\n", runs[0], runs[len(runs)/2], runs[len(runs)-1])
	}
	fmt.Fprintf(q.out, "%d runs of %d tests, %d failed; %d tests skip under -short\n", total, len(runs), q.failures, skipped)
}
