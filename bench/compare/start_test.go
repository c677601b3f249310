package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestStartIncludesTheHandshakeOnEachTopology(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	servers, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	fastest, err := libraries.Choose(libraries.All(nil), "rueidislock")
	require.NoError(t, err)
	s := &session{plan: plan{rounds: 1, libraries: fastest}, servers: servers}
	require.NoError(t, s.start(t.Context()))
	require.Len(t, s.report.Start.Rows, 5)
	for _, row := range s.report.Start.Rows {
		// TCP, HELLO and the script take a round trip each.
		require.Greater(t, row.Times["rueidislock"][0], row.RoundTrip*5/2, row.Title)
	}
}

func TestStartShowsMediansAndOutlastsARunOfOtherCases(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	times := map[string][]time.Duration{"redlatch": {900 * ms, 120 * ms, 122 * ms}, "rueidislock": {60 * ms}}
	s := session{
		earlier: report{Start: &start{
			Run:  runOfPart{Machine: machine{Commit: "commit a"}},
			Rows: []startRow{{"distant", 20 * ms, times}, {"silent", 0, times}},
		}},
		report: report{Machine: machine{Commit: "commit b"}},
	}
	folder := t.TempDir()
	require.NoError(t, s.merged().save(filepath.Join(folder, dataFile)))
	require.NoError(t, render(folder))
	written, err := os.ReadFile(filepath.Join(folder, page.Details))
	require.NoError(t, err)
	for _, want := range []string{"distant | 6.1 | – | 3.0", "silent | 122 ms | – | 60 ms", "commit a, "} {
		require.Contains(t, string(written), want)
	}
}

func TestDocumentSaysWhatTheStartMeasured(t *testing.T) {
	t.Parallel()
	r, err := loadReport("../../docs/benchmarks.json")
	require.NoError(t, err)
	document, err := page.Fill(startTemplate, nil, r.Start)
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", document))
}
