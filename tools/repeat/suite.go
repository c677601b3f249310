package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// suite is the test binary of one package.
type suite struct {
	folder string   // relative to the root
	dir    string   // the same folder, as this process reaches it
	only   []string // the names of the wanted tests; empty for all

	scratch string // has the binary, and whatever a killed process leaves behind
}

func (s *suite) binary() string { return filepath.Join(s.scratch, "suite.test") }

// build compiles the binary below scratch, and returns the names of the wanted tests. The binary
// may take the time limit to list them.
func (s *suite) build(ctx context.Context, scratch string, limit time.Duration) (names []string, err error) {
	if s.scratch, err = os.MkdirTemp(scratch, ""); err != nil {
		return nil, err
	}
	if said, err := s.output(ctx, "go", "test", "-c", "-vet=off", "-tags=extras", "-o", s.binary(), "."); err != nil {
		return nil, fmt.Errorf("build the tests: %w\n%s", err, said)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	listed, err := s.output(ctx, s.binary(), "-test.short", "-test.list=.")
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w\n%s", err, listed)
	}
	return slices.DeleteFunc(strings.Split(string(listed), "\n"), func(name string) bool {
		return !testName.MatchString(name) || len(s.only) > 0 && !slices.Contains(s.only, name)
	}), nil
}

// batch is the result of one process. A batch ends at its first failure.
type batch struct {
	runs    int // with the failed run
	failed  bool
	skipped bool
	output  []byte
}

// run repeats a test in one process, which fails if it needs longer than limit. A run that the end
// of ctx interrupts does not count.
func (s *suite) run(ctx context.Context, name string, runs int, limit time.Duration) batch {
	// The binary's own timeout prints the stacks, but does not cover TestMain.
	bounded, cancel := context.WithTimeout(ctx, 2*limit)
	defer cancel()
	output, err := s.output(bounded, s.binary(), "-test.short", "-test.v", "-test.failfast", "-test.paniconexit0",
		"-test.run=^"+name+"$", "-test.count="+strconv.Itoa(runs), "-test.timeout="+limit.String())
	count := func(verdict string) int { return bytes.Count(output, []byte("--- "+verdict+": "+name+" (")) }
	passed := count("PASS")
	switch {
	case err == nil && passed == runs, ctx.Err() != nil && count("FAIL") == 0:
		return batch{runs: min(passed, runs)}
	case err == nil && (count("SKIP") > 0 || len(output) == 0): // a TestMain can leave out all tests
		return batch{runs: passed, skipped: true}
	}
	output = fmt.Appendf(output, "\n%s %s: %d of %d runs have passed, and the process has ended with: %v\n", s.folder, name, passed, runs, err)
	return batch{runs: min(passed+1, runs), failed: true, output: output}
}

// output runs a program in the package's folder, and returns all that it has printed.
func (s *suite) output(ctx context.Context, program string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the go command, or a binary that it has built
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "TMPDIR="+s.scratch)
	cmd.WaitDelay = 5 * time.Second // a child of a killed process can keep the output open
	return cmd.CombinedOutput()
}
