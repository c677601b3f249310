package main

// The comparisons of whole writes: lock, fences, work, commit and release.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/writes"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// writesName begins the names of these comparisons.
const writesName = "writes: "

// The sizes of the loads. A client has no more callers than database/sql keeps idle connections.
const (
	orderRows  = 20
	hotClients = 4
	hotCallers = 2 // of each client
)

// sqlStack is a database, and the driver that reaches it from Go.
type sqlStack struct {
	database string // on the page
	dialect  sqlgate.Dialect
	driver   writes.Driver
}

var sqlStacks = []sqlStack{
	{"PostgreSQL", sqlgate.Postgres, writes.Standard},
	{"PostgreSQL", sqlgate.Postgres, writes.Pgx},
	{"PostgreSQL", sqlgate.Postgres, writes.GORM},
	{"MariaDB", sqlgate.MySQL, writes.Standard},
	{"MariaDB", sqlgate.MySQL, writes.GORM},
}

// wholeWrites has an order, a debit and a hot row for each stack.
func wholeWrites() (all []*comparison) {
	for _, s := range sqlStacks {
		all = append(all,
			s.comparison("order", 1, libraries.Load{Callers: 1, Names: orderRows, Among: writes.Articles, Time: 500 * time.Millisecond}),
			s.comparison("debit", 1, libraries.Load{Callers: 1, Names: 1, Among: writes.Articles, Time: 250 * time.Millisecond}),
			s.comparison("hot row", hotClients, libraries.Load{Callers: hotCallers, Names: 1, Among: 1, Time: 800 * time.Millisecond}))
	}
	return all
}

func (s sqlStack) comparison(work string, clients int, load libraries.Load) *comparison {
	c := &comparison{
		name:  fmt.Sprintf("%s%s on %s with %s", writesName, work, s.database, s.driver),
		title: s.database + ", " + work, table: "writes", code: writesName + s.database,
		open: s.opener, sql: &s, clients: clients, load: load, distant: true, rounds: 3,
	}
	if load.Among == 1 {
		c.code = writesName + work // only there does Redisson wait for its locks
	}
	if s.driver != writes.Standard {
		c.title, c.table = fmt.Sprintf("%s, %s, %s", s.database, s.driver, work), "drivers"
	}
	return c
}

// opener lets Redisson take part once for each database, because JDBC is its only driver.
func (s sqlStack) opener(l *libraries.Library) libraries.Opener {
	if l.JVM && s.driver != writes.Standard {
		return nil
	}
	return l.Writes
}

// databases are the running servers.
type databases map[sqlgate.Dialect]writes.Database

// start adds the servers that the comparisons need. The caller closes them, also after an error.
func (d databases) start(ctx context.Context, all []*comparison) (err error) {
	for _, c := range all {
		if c.sql == nil || d[c.sql.dialect].Server != nil {
			continue
		}
		d[c.sql.dialect], err = writes.Start(ctx, c.sql.dialect)
		if err != nil {
			return err
		}
		if name := d[c.sql.dialect].Name; name != c.sql.database {
			return fmt.Errorf("the tables would call %s %s; unset REDLATCH_MYSQLD", name, c.sql.database)
		}
	}
	return nil
}

func (d databases) close() (err error) {
	for _, database := range d {
		err = errors.Join(err, database.Close())
	}
	return err
}

// tryOrders lets each library write some orders with each driver, without a delay. So a database or
// a driver that does not work ends a run in its first seconds.
func tryOrders(ctx context.Context, p plan, s servers) error {
	p.rounds, p.warmUp = 0, 0
	for _, c := range slices.DeleteFunc(chosen(p.cases, p.short), func(c *comparison) bool { return c.sql == nil || c.load.Names == 1 }) {
		trial := *c
		trial.distant, trial.load.Time = false, 10*time.Millisecond
		if _, err := trial.measure(ctx, p, s); err != nil {
			return fmt.Errorf("try %s: %w", c.name, err)
		}
	}
	return nil
}

// writeCell returns a library's cell in a table of whole writes. One caller's writes are too few to
// count, so that cell has their median time. A hot row's cell has the rate, whose ratio varies so
// much that the cell gives the range of the rounds.
func writeCell(row tableRow, library string) string {
	e := row.Result.of(library)
	switch {
	case e == nil:
		return "–"
	case library == "redlatch" && row.Hot:
		return number(1e6/e.Figures[sectionTime].Median) + " writes/s"
	case library == "redlatch":
		return number(e.Figures[medianTime].Median/1000) + " ms"
	}
	name := medianTime
	if row.Hot {
		name = sectionTime
	}
	switch ratio, known := e.ToRedlatch[name]; {
	case !known:
		return "–"
	case row.Hot:
		return number(ratio.Low) + "–" + number(ratio.High) + "×"
	default:
		return number(ratio.Median) + "×"
	}
}

// databaseVersions are those that the report has measured.
func (r report) databaseVersions() (versions []string) {
	for _, c := range r.Comparisons {
		if c.Database != "" && !slices.Contains(versions, c.Database) {
			versions = append(versions, c.Database)
		}
	}
	return versions
}
