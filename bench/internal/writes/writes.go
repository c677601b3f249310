// Package writes has the database of the benchmark of whole writes: its tables, the work of a
// transaction, and the drivers that send the work.
package writes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/internal/testkit/sqltest"
)

// Articles is the number of rows in the table of stock. Their keys begin at 0.
const Articles = 1000

// FencePrefix begins the names in the table of fences, which has a row for each article.
const FencePrefix = "lock:fence:"

// pieces is the first stock of each article, which no run uses up.
const pieces = 1_000_000_000

// Database is a running server with the tables.
type Database struct {
	*sqltest.Server
	Dialect sqlgate.Dialect
	Version string // such as "PostgreSQL 15.4"
}

// Start starts PostgreSQL or MariaDB, and fills the tables. The caller closes the result, also
// after an error.
func Start(ctx context.Context, dialect sqlgate.Dialect) (d Database, err error) {
	d.Dialect = dialect
	start, nameType, version, analyse := sqltest.StartPostgres, "TEXT", "SHOW server_version", "ANALYZE "
	if dialect == sqlgate.MySQL {
		start, nameType, version, analyse = sqltest.StartMySQL, "VARBINARY(767)", "SELECT VERSION()", "ANALYZE TABLE "
	}
	d.Server, err = start()
	if err != nil {
		return d, err
	}
	if err := d.Admin.QueryRowContext(ctx, version).Scan(&version); err != nil {
		return d, err
	}
	d.Version = d.Name + " " + strings.FieldsFunc(version, func(r rune) bool { return r == ' ' || r == '-' })[0]
	stock, fences := make([]string, Articles), make([]string, Articles)
	token := time.Now().AddDate(0, 0, -1).UnixMicro() // as after a write of yesterday
	for key := range Articles {
		stock[key] = fmt.Sprintf("(%d, %d, %d)", key, pieces, token)
		fences[key] = fmt.Sprintf("('%s%d', %d)", FencePrefix, key, token)
	}
	for _, statement := range []string{
		"CREATE SCHEMA shop",
		"CREATE TABLE shop.stock (id BIGINT PRIMARY KEY, pieces BIGINT NOT NULL, fence BIGINT NOT NULL DEFAULT 0)",
		"CREATE TABLE shop.fences (id " + nameType + " PRIMARY KEY, fence BIGINT NOT NULL DEFAULT 0)",
		"CREATE TABLE shop.journal (id SERIAL PRIMARY KEY, article BIGINT NOT NULL)",
		"INSERT INTO shop.stock VALUES " + strings.Join(stock, ", "),
		"INSERT INTO shop.fences VALUES " + strings.Join(fences, ", "),
		analyse + "shop.stock", analyse + "shop.fences",
	} {
		if _, err := d.Admin.ExecContext(ctx, statement); err != nil {
			return d, fmt.Errorf("prepare %s: %w", d.Name, err)
		}
	}
	return d, nil
}

// Address is the server's host:port.
func (d Database) Address() string { return "127.0.0.1:" + strconv.Itoa(d.Port) }

// Done is the work that a database has committed.
type Done struct{ Writes, Pieces int }

// Committed returns the work of all transactions so far.
func (d Database) Committed(ctx context.Context) (done Done, err error) {
	var left int
	err = d.Admin.QueryRowContext(ctx, "SELECT (SELECT COUNT(*) FROM shop.journal), SUM(pieces) FROM shop.stock").Scan(&done.Writes, &left)
	done.Pieces = Articles*pieces - left
	return done, err
}

// Statements are the work of one transaction, in each language: it reads the stock of some
// articles, takes a piece of each, and adds a line to the journal. Read and Update have a "?" for
// each key, and Insert has one for the first key.
type Statements struct{ Read, Update, Insert string }

// StatementsFor returns the work on so many rows.
func StatementsFor(rows int) Statements {
	keys := " WHERE id IN (?" + strings.Repeat(", ?", rows-1) + ")"
	return Statements{
		Read:   "SELECT pieces FROM stock" + keys,
		Update: "UPDATE stock SET pieces = pieces - 1" + keys,
		Insert: "INSERT INTO journal (article) VALUES (?)",
	}
}

// ForUpdate returns the same work, but its read locks the rows, in an order that all callers have.
func (s Statements) ForUpdate() Statements {
	s.Read += " ORDER BY id FOR UPDATE"
	return s
}

// On returns the work on the rows with these keys.
func (s Statements) On(keys []int64) Work {
	args := make([]any, len(keys))
	for i, key := range keys {
		args[i] = key
	}
	return func(ctx context.Context, tx transaction) error {
		stock, err := tx.queryInts(ctx, s.Read, args)
		if err != nil {
			return err
		}
		if len(stock) != len(keys) || slices.Min(stock) < 1 {
			return fmt.Errorf("the articles %v have the stock %v", keys, stock)
		}
		if err := tx.exec(ctx, s.Update, args); err != nil {
			return err
		}
		return tx.exec(ctx, s.Insert, args[:1])
	}
}
