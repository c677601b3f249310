package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
)

func TestRequestEndsByTheTimeThatItsLockLeaves(t *testing.T) {
	t.Parallel()
	sale := traffic{Usual: 20, Peak: 200, Before: 1, During: 3, After: 1, Deadline: time.Second, Work: 50 * time.Millisecond}
	for wait, want := range map[time.Duration]ending{
		900 * time.Millisecond:  finished,
		980 * time.Millisecond:  cutOff,
		1100 * time.Millisecond: unserved, // Redisson can grant a lock after the deadline
	} {
		synctest.Test(t, func(t *testing.T) {
			slow := libraries.Service{Handle: func(ctx context.Context, _ string, work libraries.Work) error {
				time.Sleep(wait)
				return work(ctx)
			}}
			requests := sale.offer(t.Context(), []libraries.Service{slow})
			require.InEpsilon(t, 20+600+20, len(requests), 0.1)
			for _, r := range requests {
				require.Equal(t, want, r.ending, "after a wait of %v", wait)
			}
		})
	}
}

func TestSectionsCountWhenTheyEndAndFailuresWhenTheyArrive(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	line := traffic{During: 2}.count([]request{
		{900 * ms, 1100 * ms, finished},
		{950 * ms, 1200 * ms, cutOff},
		{1300 * ms, 0, unserved},
		{1900 * ms, 2100 * ms, finished},
	})
	require.Equal(t, timeline{Finished: []int{0, 1}, CutOff: []int{0, 1}, Failed: []int{1, 1}, LastFailure: 1300 * ms}, line)
}

func TestLibraryThatFailsBeforeThePeakHasNoResult(t *testing.T) {
	t.Parallel()
	peak := traffic{Usual: 350, Before: 3, During: 1}
	require.NoError(t, peak.checkUsualLoad(timeline{Failed: []int{2, 0, 100, 900}}))
	require.ErrorContains(t, peak.checkUsualLoad(timeline{Failed: []int{1, 268, 368, 900}}), "268 requests failed in second 1")
}

func TestOverloadsOfTwoRunsShareTheirSection(t *testing.T) {
	t.Parallel()
	peak := overload{
		Name: peakName, Run: runOfPart{Machine: machine{Commit: "commit a"}},
		Traffic: traffic{Usual: 35, Peak: 100, Before: 1, During: 3, After: 4, Deadline: 500 * time.Millisecond, Scripts: 100},
		Timelines: []timeline{
			{Library: "redlatch", Finished: []int{35, 60, 50, 40, 35, 35, 35, 35}, LastFailure: 3900 * time.Millisecond},
			{Library: "redisson", Finished: []int{35, 60, 0, 0, 0, 0, 0, 35}, LastFailure: 6500 * time.Millisecond},
			{Library: "redislock", Finished: []int{35, 60, 10, 0, 0, 20, 35, 35}, LastFailure: 5500 * time.Millisecond},
		},
	}
	hurried := peak
	hurried.Name = hurriedPeakName
	hurried.Traffic.Deadline = 400 * time.Millisecond
	hurried.Timelines = []timeline{{Library: "shedwhenslow", Finished: []int{35, 60, 40, 40}}}
	sale := overload{
		Name: saleName, Run: runOfPart{Machine: machine{Commit: "commit b"}},
		Traffic:   traffic{During: 4, Deadline: time.Second, Work: 50 * time.Millisecond, OneName: true},
		Timelines: []timeline{{Library: "redlatch", Fair: true, Finished: []int{20, 3, 15, 16}, CutOff: []int{0, 9, 1, 0}}},
	}
	s := session{
		earlier: report{Overloads: []overload{{Name: saleName}, peak}},
		report:  report{Overloads: []overload{sale, hurried}, Failed: map[string]string{}},
	}
	folder := t.TempDir()
	require.NoError(t, s.merged().save(filepath.Join(folder, dataFile)))
	require.NoError(t, render(folder))
	written, err := os.ReadFile(filepath.Join(folder, page.Details))
	require.NoError(t, err)
	for _, want := range []string{
		"500ms deadline | 90 % (0.0 s) | – | 0 % (over 2 s) | – | 10 % (1.5 s) |", "400ms deadline | – | 80 % (0.0 s) | – |",
		"fair lock | 15.5 (0.5) | – | – | – | – |", "commit a, ", "commit b, ",
	} {
		require.Contains(t, string(written), want)
	}
	chart, err := os.ReadFile(filepath.Join(folder, chartFile))
	require.NoError(t, err)
	require.Contains(t, string(chart), ">redislock<")
	require.NotContains(t, string(chart), ">redsync<")
}

func TestDocumentSaysWhatTheOverloadsMeasured(t *testing.T) {
	t.Parallel()
	r, err := loadReport("../../docs/benchmarks.json")
	require.NoError(t, err)
	document, err := r.overloadDocument()
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", document))
}
