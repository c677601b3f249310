package main

import (
	"context"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// simulation is the folder of the tests that need the patched copies of Go's library.
const simulation = "test/sim"

// search is a finder that knows no single rule. A rule falls back on the searches if it has no
// guard, or if its guard does not fail.
type search struct {
	finder
	tested string // the folder of the test, from the root
	prefix string // the search runs only for the rules whose names begin with this
}

// sizes bound the searches.
type sizes struct{ schedules, partitions, sequences int }

// newSearches returns the searches in the order in which they run. The lease test knows more kinds
// and calls than the validity test, but only the validity test takes its steps on a real server.
func newSearches(most sizes) []*search {
	const seed = "REDLATCH_SEED=1"
	schedule := regexp.MustCompile(`after (\d+) schedules`)
	return []*search{
		{tested: simulation, prefix: ofReplicas, finder: finder{
			name: "partition", test: "TestKnownPartitions", found: regexp.MustCompile(`--- FAIL: \w+/(\w+)`),
			settings: []string{seed, "REDLATCH_SCHEDULES=" + strconv.Itoa(most.schedules)}, patience: searchPatience,
		}},
		{tested: simulation, prefix: ofReplicas, finder: finder{
			name: "partition", test: "TestPartitions", found: schedule,
			settings: []string{seed, "REDLATCH_SCHEDULES=" + strconv.Itoa(most.partitions)}, patience: searchPatience,
		}},
		{tested: simulation, finder: finder{
			name: "schedule", test: "TestSchedulesBreakNoPromise", found: schedule,
			settings: []string{seed, "REDLATCH_SCHEDULES=" + strconv.Itoa(most.schedules)}, patience: searchPatience,
		}},
		{tested: "test/leases", finder: finder{
			name: "lease sequence", test: "TestLeasesAreAsLongAsPromisedAndTrustedNoLonger", found: regexp.MustCompile(`--- FAIL: \w+/([\w-]+/\d+)`),
			settings: []string{seed}, patience: searchPatience,
		}},
		{tested: "test/validity", finder: finder{
			name: "validity sequence", test: "TestHoldsAreValidOnlyWhileTheServerProtectsThem", found: regexp.MustCompile(`sequence (\d+),`),
			settings: []string{"REDLATCH_VALIDITY_SEQUENCES=" + strconv.Itoa(most.sequences)}, patience: searchPatience,
		}},
	}
}

// buildSearches builds the tests of each folder once.
func buildSearches(ctx context.Context, root, folder string, mutants overlay, searches []*search) error {
	simulated, err := mutants.with(filepath.Join(root, ".build", "std", "overlay.json"))
	if err != nil {
		return err
	}
	built := make(map[string]*search)
	for _, s := range searches {
		if first := built[s.tested]; first != nil {
			s.program, s.folder = first.program, first.folder
			continue
		}
		o := mutants
		if s.tested == simulation {
			o = simulated
		}
		if err := s.build(ctx, root, s.tested, o, folder); err != nil {
			return err
		}
		built[s.tested] = s
	}
	return nil
}

// addSearches appends each search to the finders of its rules, and of rule 0. The searches come
// after the guards, which take much less time.
func addSearches(finders [][]*finder, searches []*search) {
	for i := range finders {
		for _, s := range searches {
			if i == 0 || strings.HasPrefix(rules[i-1].name, s.prefix) {
				finders[i] = append(finders[i], &s.finder)
			}
		}
	}
}
