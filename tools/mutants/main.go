// Mutants shows which tests notice that a safety rule is missing. It builds the tests with all
// rules of rules.go, each of which can be taken out when the program starts, and runs them without
// one rule at a time. A rule's guard runs first, and then the simulation, the lease test and the
// validity test, until a test fails:
//
//	mutants [-schedules N] [-partitions N] [-sequences N] [-rule TEXT]
//	mutants -check
//
// It runs in the folder tools, as make mutants has it, and prints a table in Markdown. It exits
// with 1 when -rule names no rule, when a rule does not fit to the code any more, when a fault is
// found with all rules, and when none is found without one.
// With -check it runs no test, and only says which rules do not fit to the code.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

func main() {
	schedules := flag.Int("schedules", 2000, "how many schedules of the simulation to run at most")
	partitions := flag.Int("partitions", 100, "how many random partitions to run at most; each takes as long as 20 schedules")
	sequences := flag.Int("sequences", 300, "how many sequences of the validity test to run at most, if the simulation and the lease test find nothing")
	only := flag.String("rule", "", "take out only the rules whose names contain this; | stands between several texts")
	checkOnly := flag.Bool("check", false, "only check that each rule fits to the code")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, sizes{*schedules, *partitions, *sequences}, *only, *checkOnly)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, most sizes, only string, checkOnly bool) error {
	root, err := filepath.Abs("..")
	if err != nil {
		return fmt.Errorf("find the root of the repository: %w", err)
	}
	folder := filepath.Join(root, ".build", "mutants")
	if checkOnly {
		return check(ctx, root, folder)
	}
	if err := checkChoice(only); err != nil {
		return err
	}
	mutants, err := writeMutants(root, folder)
	if err != nil {
		return err
	}
	searches := newSearches(most)
	if err := buildSearches(ctx, root, folder, mutants, searches); err != nil {
		return err
	}
	finders, err := buildGuards(ctx, root, folder, mutants, only)
	if err != nil {
		return err
	}
	addSearches(finders, searches)
	if err := baseline(ctx, finders[0]); err != nil {
		return err
	}
	return printTable(ctx, finders[1:], only)
}

func (r rule) chosenBy(only string) bool {
	return slices.ContainsFunc(strings.Split(only, "|"), func(text string) bool { return strings.Contains(r.name, text) })
}

// checkChoice refuses a text of -rule that no name contains. The run would pass without its rule.
func checkChoice(only string) error {
	for text := range strings.SplitSeq(only, "|") {
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.chosenBy(text) }) {
			return fmt.Errorf("-rule: no rule has %q in its name", text)
		}
	}
	return nil
}

// buildGuards returns the guard of each rule by its number, and all of them for rule 0.
func buildGuards(ctx context.Context, root, folder string, mutants overlay, only string) ([][]*finder, error) {
	finders, built := make([][]*finder, len(rules)+1), make(map[string]finder)
	for i, r := range rules {
		g, guarded := guards[r.name]
		if !guarded || !r.chosenBy(only) {
			continue
		}
		guard, known := built[g.folder]
		if !known {
			guard = finder{name: "test", found: regexp.MustCompile(`--- FAIL: (\w+)`), patience: guardPatience, retries: guardRetries}
			if err := guard.build(ctx, root, g.folder, mutants, folder); err != nil {
				return nil, err
			}
			built[g.folder] = guard
		}
		guard.test = "^" + g.test + "$"
		finders[0], finders[i+1] = append(finders[0], &guard), []*finder{&guard}
	}
	return finders, nil
}

// baseline checks that no finder fails with all rules, since it would then seem to notice each one.
// A test that guards several rules runs once. The searches take longest, so they begin first.
func baseline(ctx context.Context, finders []*finder) error {
	faults, seen := make([]error, len(finders)), make(map[[2]string]bool)
	free := make(chan struct{}, runtime.NumCPU())
	var all sync.WaitGroup
	for i, f := range slices.Backward(finders) {
		test := [2]string{f.folder, f.test}
		if seen[test] {
			continue
		}
		seen[test] = true
		free <- struct{}{}
		all.Go(func() {
			if found := f.find(ctx, 0); found != "" {
				faults[i] = fmt.Errorf("with all rules, a fault is found at %s", found)
			}
			<-free
		})
	}
	all.Wait()
	return errors.Join(faults...)
}

const notFound = "**not found**"

// printTable takes out one rule after the other, on each processor.
func printTable(ctx context.Context, finders [][]*finder, only string) (missed error) {
	found := make([]chan string, len(rules))
	free := make(chan struct{}, runtime.NumCPU())
	for i, r := range rules {
		found[i] = make(chan string, 1)
		if r.chosenBy(only) {
			go func() {
				free <- struct{}{}
				found[i] <- cmp.Or(find(ctx, finders[i], i+1), notFound)
				<-free
			}()
		}
	}
	fmt.Println("| rule that is out | found by |\n| --- | --- |")
	for i, r := range rules {
		if !r.chosenBy(only) {
			continue
		}
		by := <-found[i]
		if ctx.Err() != nil { // it was interrupted, and found nothing
			return context.Cause(ctx)
		}
		fmt.Printf("| %s | %s |\n", r.name, by)
		if by == notFound {
			missed = errors.Join(missed, fmt.Errorf("nothing fails without the rule %q", r.name))
		}
	}
	return missed
}

// find says which finder notices first that a rule is out, and when.
func find(ctx context.Context, finders []*finder, rule int) (found string) {
	for _, f := range finders {
		for range 1 + f.retries {
			if found = f.find(ctx, rule); found != "" {
				return found
			}
		}
	}
	return ""
}

// guardRetries is how often a guard runs again after it has passed without its rule. The virtual
// clock does not fix the order of goroutines, and in some orders a missing rule does no harm.
const guardRetries = 9

// How long a finder may take. Without its rule, it can wait for ever.
const (
	guardPatience  = 2 * time.Minute
	searchPatience = 10 * time.Minute
)

// finder is a test that can notice a missing rule.
type finder struct {
	name     string
	test     string
	found    *regexp.Regexp // finds the number of the run, or the name of the test, in the output
	settings []string
	patience time.Duration
	retries  int
	program  string
	folder   string // where it runs
}

// build builds the tests of a package.
func (f *finder) build(ctx context.Context, root, tested string, o overlay, folder string) error {
	f.program, f.folder = filepath.Join(folder, strings.ReplaceAll(tested, "/", "-")+".test"), filepath.Join(root, tested)
	text, err := json.Marshal(o)
	if err != nil {
		return fmt.Errorf("write an overlay: %w", err)
	}
	path := f.program + ".json"
	if err := write(path, string(text)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-tags=extras", "-vet=off", "-ldflags=-s", "-overlay", path, "-o", f.program, ".") //nolint:gosec // paths of ours
	cmd.Dir = f.folder
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", tested, err, output)
	}
	return nil
}

// find returns where the test fails without a rule; rule 0 is none. It is empty when the test does
// not fail.
func (f *finder) find(ctx context.Context, rule int) string {
	ctx, cancel := context.WithTimeout(ctx, f.patience)
	defer cancel()
	// Without a rule, a schedule can go on for ever and take all memory. 8 GB is much more than the
	// tests need.
	const limited = `ulimit -v 8388608; exec "$0" "$@"`
	cmd := exec.CommandContext(ctx, "sh", "-c", limited, f.program, "-test.run", f.test, "-test.failfast", "-test.timeout", "0") //nolint:gosec // built above
	cmd.Dir = f.folder
	cmd.Env = append(os.Environ(), append(f.settings, "REDLATCH_MUTANT="+strconv.Itoa(rule))...)
	output, err := cmd.CombinedOutput()
	if err == nil {
		return ""
	}
	if number := f.found.FindSubmatch(output); number != nil {
		return f.name + " " + string(number[1])
	}
	return fmt.Sprintf("a %s that does not end (%v)", f.name, err) // also when it panics
}
