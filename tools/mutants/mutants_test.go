package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A change of the code can make a rule unknown, and then no rule can be taken out any more.
func TestRulesFitTheCode(t *testing.T) {
	if testing.Short() {
		t.Skip("-short starts no build")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	if err := check(t.Context(), root, t.TempDir()); err != nil {
		t.Error(err)
	}
}

func TestGuardWhoseTestIsGoneIsAnError(t *testing.T) {
	err := checkGuards(t.TempDir())
	for _, g := range guards {
		if err == nil || !strings.Contains(err.Error(), g.test) {
			t.Errorf("%s is not missed: %v", g.test, err)
		}
	}
}

func TestSearchWhoseTestIsGoneIsAnError(t *testing.T) {
	err := check(t.Context(), t.TempDir(), t.TempDir())
	for _, s := range newSearches(sizes{}) {
		if err == nil || !strings.Contains(err.Error(), s.tested+" has no "+s.test) {
			t.Errorf("%s is not missed", s.test)
		}
	}
}

func TestChoiceOfAnUnknownRuleIsAnError(t *testing.T) {
	for _, only := range []string{"", rules[0].name, "latch|hang-up"} {
		if err := checkChoice(only); err != nil {
			t.Errorf("-rule %q: %v", only, err)
		}
	}
	for _, only := range []string{"no such rule", "latch|no such rule"} {
		if err := run(t.Context(), sizes{}, only, false); err == nil || !strings.Contains(err.Error(), `"no such rule"`) {
			t.Errorf("-rule %q: got %v, want the unknown text", only, err)
		}
	}
}

func TestEachRuleFallsBackOnTheSimulationTheLeaseTestAndTheValidityTest(t *testing.T) {
	searches := newSearches(sizes{})
	for _, s := range searches {
		s.folder = s.tested // as a build would, below the root
	}
	finders := make([][]*finder, len(rules)+1)
	addSearches(finders, searches)
	for i, ofRule := range finders {
		want := []string{"test/sim", "test/leases", "test/validity"}
		if i == 0 || strings.HasPrefix(rules[i-1].name, ofReplicas) {
			want = append([]string{"test/sim", "test/sim"}, want...) // the known and the drawn partitions
		}
		var got []string
		for _, f := range ofRule {
			got = append(got, f.folder)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("rule %d falls back on %v, want %v", i, got, want)
		}
	}
}

func TestRuleThatDoesNotFitIsAnError(t *testing.T) {
	for _, text := range []string{"", strings.Repeat(rules[0].from, 2)} {
		if _, err := mutate(func(string) (string, error) { return text, nil }); err == nil || !strings.Contains(err.Error(), rules[0].name) {
			t.Errorf("a file with the text %q: %v", text, err)
		}
	}
}

func TestBaselineFailsIfAnyFinderDoes(t *testing.T) {
	of := func(program string) *finder {
		return &finder{name: program, test: program, program: program, found: regexp.MustCompile("(FAIL)"), patience: guardPatience}
	}
	if err := baseline(t.Context(), []*finder{of("true"), of("true")}); err != nil {
		t.Error(err)
	}
	err := baseline(t.Context(), []*finder{of("false"), of("true"), of("false")})
	if err == nil || strings.Count(err.Error(), "a fault is found") != 1 {
		t.Errorf("got %v, want one fault", err)
	}
}

func TestFinderThatPassesRunsAgainUntilItsRetriesEnd(t *testing.T) {
	for retries, want := range []string{"", "", "test Third"} {
		folder := t.TempDir()
		const failsInThirdRun = "#!/bin/sh\necho >>runs\n[ $(wc -l <runs) -lt 3 ] || { echo FAIL Third; exit 1; }\n"
		f := &finder{
			name: "test", program: filepath.Join(folder, "guard"), folder: folder,
			found: regexp.MustCompile(`FAIL (\w+)`), patience: guardPatience, retries: retries,
		}
		if err := os.WriteFile(f.program, []byte(failsInThirdRun), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := find(t.Context(), []*finder{f}, 1); got != want {
			t.Errorf("with %d retries: got %q, want %q", retries, got, want)
		}
	}
}
