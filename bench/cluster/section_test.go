package main

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/bench/internal/page"
)

func TestPageSaysWhatWasMeasured(t *testing.T) {
	t.Parallel()
	var r results
	require.NoError(t, page.Load("../../"+dataFile, &r))
	text, err := r.section()
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", text))
}

func TestTableHidesNoFailure(t *testing.T) {
	t.Parallel()
	r := results{Runs: []string{"failover"}, Figures: []figures.Figure{
		{Name: "failover, cluster: waiters that have it within a minute", Side: "redlatch", Value: "99", Unit: "waiters"},
		{Name: "failover, cluster: last of these after the new master", Side: "redlatch", Value: "0.50", Unit: "s"},
	}}
	require.Contains(t, r.failoverTable(), "| no result | only 99 within a minute |\n|  | Redisson | no result |")
}

func TestFailedReleasesAreToldApartByWhatBecameOfTheirLocks(t *testing.T) {
	t.Parallel()
	replaced := time.Now()
	after := func(seconds int) time.Time { return replaced.Add(time.Duration(seconds) * time.Second) }
	row := func(some ...release) string {
		all := slices.Repeat(releases{{leaseEnds: after(20), gone: after(1)}}, failoverLocks)
		copy(all, some)
		sheet := figures.New(io.Discard)
		all.report(sheet, "failover, slow Sentinel", "redisson", replaced)
		return results{Runs: []string{"failover"}, Figures: sheet.All()}.failoverTable()
	}
	finished := release{failed: true, leaseEnds: after(20), gone: after(2)}
	expired := release{failed: true, leaseEnds: after(20), gone: after(20)}
	renewed := release{failed: true, leaseEnds: after(80)}
	require.Contains(t, row(), "| 0 | 0 | 1.00 s |")
	require.Contains(t, row(finished), "| 1 | 0 | 2.00 s |")
	require.Contains(t, row(finished, expired), "| 2 | 1 | 20.00 s |")
	require.Contains(t, row(finished, expired, renewed), "| 3 | 2 | only 99 within a minute |")
}
