package main

import (
	_ "embed"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
)

// This file has the table that times each kind of lock on a cluster.

//go:embed kinds.md.tmpl
var kindsTemplate string

const (
	kindsTable = "kinds"
	// kindsName ends the names of the table's comparisons.
	kindsName = " on a cluster"
	// freeNames is so large a pool that a single caller rarely draws a name twice in a turn.
	freeNames = 100_000
)

// lockRow is a row of the table.
type lockRow struct {
	name, title string
	kind        libraries.Kind
	names       int // that a section takes; more than one make a multi-lock
	among       int // the pool from which the callers of a busy lock draw
}

var lockRows = []lockRow{
	{"plain lock", "plain", libraries.Plain, 1, 1},
	{"fair lock", "fair", libraries.Fair, 1, 1},
	{"fenced lock", "fenced", libraries.Fenced, 1, 1},
	{"write lock", "write", libraries.Write, 1, 1},
	{"read lock", "read", libraries.Read, 1, 1},
	{"small multi-lock", "multi-lock, 2 names", libraries.Plain, 2, 20},
	{"large multi-lock", "multi-lock, 20 names", libraries.Plain, 20, 1000},
}

// comparisons returns the row's cells, in the order of the columns.
func (r lockRow) comparisons() []*comparison {
	cell := func(column string, clients int, load libraries.Load) *comparison {
		load.Names = r.names
		return &comparison{
			name: column + " " + r.name + kindsName, title: r.title, table: kindsTable, code: kindsTable,
			clustered: true, clients: clients, load: load, rounds: 3,
			open: func(l *libraries.Library) libraries.Opener {
				if l.OfKind == nil {
					return nil
				}
				return l.OfKind(r.kind)
			},
		}
	}
	// A turn lasts for more than a second, because Redlatch then leaves a pause to other waiters.
	busy := func(callers int) libraries.Load {
		return libraries.Load{Callers: callers, Among: r.among, Work: time.Millisecond, Time: 1200 * time.Millisecond}
	}
	return []*comparison{
		cell("free", 1, libraries.Load{Callers: 1, Among: freeNames, Time: 500 * time.Millisecond}),
		cell("busy", 4, busy(2)),
		cell("crowded", 4, busy(16)),
	}
}

func kindsOnACluster() (all []*comparison) {
	for _, row := range lockRows {
		all = append(all, row.comparisons()...)
	}
	return all
}

// measuredRow is a lockRow with its results. A cell that was not measured has no entries.
type measuredRow struct {
	Title string
	Cells []result
}

func (r report) kindRows() (rows []measuredRow) {
	for _, row := range lockRows {
		measured := measuredRow{Title: row.title}
		for _, c := range row.comparisons() {
			measured.Cells = append(measured.Cells, r.comparison(c.name))
		}
		rows = append(rows, measured)
	}
	return rows
}

// kindRuns returns the runs that the table has figures from.
func (r report) kindRuns() (runs []runOfPart) {
	seen := map[string]bool{}
	for _, row := range r.rows(kindsTable) {
		run := r.run()
		if row.Result.Apart != nil {
			run = *row.Result.Apart
		}
		if key := run.String() + run.Conditions(); !seen[key] {
			seen[key] = true
			runs = append(runs, run)
		}
	}
	return runs
}
