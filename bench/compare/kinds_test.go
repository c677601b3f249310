package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestEachKindFillsItsRowThroughTheClustersProxies(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	nodes, err := launchCluster(t.Context(), 0)
	require.NoError(t, err)
	defer func() { require.NoError(t, nodes.close()) }()
	redlatch, err := libraries.Choose(libraries.All(nil), "redlatch")
	require.NoError(t, err)
	measured := report{Machine: machine{Cores: 2}, Load: 3.14, Nice: -5}
	for _, row := range lockRows {
		c := row.comparisons()[0]
		c.load.Time = 50 * time.Millisecond
		players, err := c.measure(t.Context(), plan{rounds: 1, libraries: redlatch}, servers{cluster: nodes})
		require.NoError(t, err, c.name)
		turn := &players[0].turns[0]
		require.Greater(t, turn.Median, roundTrip*3/2, c.name)
		require.GreaterOrEqual(t, turn.server.scripts, 2*turn.Sections, c.name)
		turn.InTime = 5 // a busy machine may finish no section in so short a turn
		measured.Comparisons = append(measured.Comparisons, c.result(players))
	}
	document, err := measured.document()
	require.NoError(t, err)
	for _, row := range lockRows {
		require.Contains(t, document, "\n| "+row.title+" | 100 locks/s; – | –; – | –; – |\n")
	}
	require.Contains(t, document, "on 2 cores, with a load average of 3.1 at the start, under `nice -n -5`.")
}
