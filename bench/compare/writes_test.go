package main

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// Each turn fails unless the database has committed its work. The rivals are left to make bench.
func TestEachDriverCommitsItsOrders(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	orders := chosen("order on", true)
	require.Len(t, orders, len(sqlStacks))
	s, stop, err := launch(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, stop()) }()
	require.NoError(t, s.databases.start(t.Context(), orders))
	ours, err := libraries.Choose(libraries.All(nil), "redlatch,intable,forupdate")
	require.NoError(t, err)
	p := plan{cases: writesName, rounds: 1, libraries: ours}
	require.NoError(t, tryOrders(t.Context(), p, s))

	distant := *orders[0]
	distant.load.Time = 10 * time.Millisecond
	players, err := distant.measure(t.Context(), p, s)
	require.NoError(t, err)
	require.Greater(t, players[2].turns[0].Median, 4*roundTrip, "BEGIN, three statements and COMMIT pass the proxy")

	_, err = s.databases[distant.sql.dialect].Admin.ExecContext(t.Context(), "CREATE RULE lose AS ON INSERT TO shop.journal DO INSTEAD NOTHING")
	require.NoError(t, err)
	require.ErrorContains(t, tryOrders(t.Context(), p, s), "rows have committed {Writes:0 ")
}

func TestRunEndsAtOnceWithoutItsDatabase(t *testing.T) {
	size.NotShort(t)
	t.Setenv("REDLATCH_MYSQLD", filepath.Join(t.TempDir(), "mysqld"))
	measured := &libraries.Library{Name: "measured", Requests: func(context.Context, libraries.Servers, int) (libraries.Client, error) {
		t.Error("a comparison has begun")
		return nil, context.Canceled
	}}
	err := run(t.Context(), plan{cases: "1 caller,debit on MariaDB", libraries: []*libraries.Library{measured}})
	require.ErrorContains(t, err, "for its version")
}

func TestTablesOfWritesHaveOnlyWhatWasMeasured(t *testing.T) {
	t.Parallel()
	document, err := report{}.document()
	require.NoError(t, err)
	require.Contains(t, document, "have not been measured yet")

	entries := []entry{
		{Library: "redlatch", Figures: map[string]spread{medianTime: {Median: 25_000}, sectionTime: {Median: 20_000}}},
		{Library: "rueidislock", ToRedlatch: map[string]spread{medianTime: {2.9, 3, 3.1}, sectionTime: {0.8, 0.9, 1.1}}},
	}
	on := machine{Libraries: []about{{Name: "redlatch"}, {Name: "rueidislock"}}}
	measured := report{Machine: on, Comparisons: []result{
		{Name: "writes: order on PostgreSQL with database/sql", Database: "PostgreSQL 15.4", Entries: entries},
		{Name: "writes: hot row on MariaDB with GORM", Database: "MariaDB 10.11.6", Entries: entries},
	}}
	for _, r := range []report{measured, report{Machine: on}.with(measured), measured.with(report{Machine: on})} {
		document, err = r.document()
		require.NoError(t, err)
		require.Contains(t, document, "| PostgreSQL, order | 25.0 ms | – | 3.00× | – | – |")
		require.Contains(t, document, "| MariaDB, GORM, hot row | 50.0 writes/s | – | 0.80–1.10× | – |")
		require.Contains(t, document, "PostgreSQL 15.4 and MariaDB 10.11.6")
		require.NotContains(t, document, "have not been measured yet")
	}
}
