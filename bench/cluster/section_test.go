package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/bench/internal/page"
)

func TestPageSaysWhatWasMeasured(t *testing.T) {
	t.Parallel()
	var r results
	require.NoError(t, page.Load("../../docs/"+dataFile, &r))
	text, err := r.section()
	require.NoError(t, err)
	written, err := os.ReadFile("../../docs/" + page.File)
	require.NoError(t, err)
	require.Contains(t, string(written), strings.TrimSpace(text), "run make bench-page")
}

func TestTableHidesNoFailure(t *testing.T) {
	t.Parallel()
	r := results{Runs: []string{"failover"}, Figures: []figures.Figure{
		{Name: "failover, cluster: waiters that have it within a minute", Side: "redlatch", Value: "99", Unit: "waiters"},
		{Name: "failover, cluster: last of these after the new master", Side: "redlatch", Value: "0.50", Unit: "s"},
	}}
	require.Contains(t, r.table(), "| only 99 within a minute | no result |")
}
