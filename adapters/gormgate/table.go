package gormgate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"gorm.io/gorm"
	"gorm.io/gorm/clause"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// tableName is a table as a statement names it. name is empty if text is no single table.
type tableName struct {
	text         string
	schema, name string // without quotes
	suffix       string // the alias and index hints as written, with a leading space
}

const quote = "[`\"]?"

var tableForm = regexp.MustCompile(`(?i)^\s*(?:` + quote + `([\w$-]+)` + quote + `\.)?` + quote + `(\w+)` + quote +
	`((?:\s+(?:AS\s+)?` + quote + `\w+` + quote + `)?(?:\s+\w+\s+(?:INDEX|KEY)\s*\([^()]*\))*)\s*$`)

func parseTable(text string) tableName {
	parts := tableForm.FindStringSubmatch(text)
	if parts == nil {
		return tableName{text: text}
	}
	return tableName{text: text, schema: parts[1], name: parts[2], suffix: parts[3]}
}

// tableOf returns the table that GORM would write into the statement.
func tableOf(s *gorm.Statement) tableName {
	scratch := &gorm.Statement{DB: s.DB, Context: s.Context, Table: s.Table, TableExpr: s.TableExpr, Schema: s.Schema}
	scratch.WriteQuoted(clause.Table{Name: clause.CurrentTable})
	return parseTable(scratch.SQL.String())
}

// isOwnTable tells whether the statement names the gate's table.
func (g *Gate) isOwnTable(ctx context.Context, s *gorm.Statement, table tableName) (bool, error) {
	switch {
	case table.name != g.table.name:
		return false, nil
	case table.schema == "", table.schema == g.table.schema:
		return true, nil
	case g.table.schema != "":
		return false, nil
	}
	return g.isInDefaultSchema(ctx, s, table)
}

// isInDefaultSchema asks the database whether the name without its schema means the same table.
// The answer is not kept, because the next handle may lead to another database.
func (g *Gate) isInDefaultSchema(ctx context.Context, s *gorm.Statement, table tableName) (bool, error) {
	if g.dialect == sqlgate.SQLite {
		return table.schema == "main", nil
	}
	query, args := "SELECT DATABASE()", []any(nil)
	if g.dialect == sqlgate.Postgres {
		query = "SELECT (SELECT nspname FROM pg_namespace n JOIN pg_class c ON relnamespace = n.oid WHERE c.oid = to_regclass($1))"
		args = []any{s.Quote(table.name)}
	}
	var schema sql.NullString
	if err := (connection{s.ConnPool}).Scan(ctx, query, args, &schema); err != nil {
		return false, fmt.Errorf("read the default schema: %w", err)
	}
	return schema.String == table.schema, nil
}

// driverFor returns the driver for a routed statement, or refuses the statement's table.
func (g *Gate) driverFor(ctx context.Context, s *gorm.Statement) (sqlgate.Driver, error) {
	table := tableOf(s)
	own, err := g.isOwnTable(ctx, s, table)
	if err != nil {
		return nil, err
	}
	if !own {
		return nil, fmt.Errorf("%w: the *gorm.DB names the table %s, but the gate is for %s; to write there, %s",
			errors.ErrUnsupported, table.text, s.Quote(g.table.text), newSession)
	}
	conn := connection{s.ConnPool}
	// gorm.io/sharding routes no name that has a schema.
	if table.schema == "" && g.table.schema != "" && s.Callback().Update().Get(shardingCallback) != nil {
		if same, err := g.isInDefaultSchema(ctx, s, g.table); same || err != nil {
			return renaming{conn, table.text}, err
		}
	}
	if table.suffix != "" { // conditions may use the alias
		return renaming{conn, s.Quote(g.table.text) + table.suffix}, nil
	}
	return conn, nil
}

// renaming is a driver that writes the gate's table in another way.
type renaming struct {
	conn  connection
	table string
}

func (r renaming) Exec(ctx context.Context, query string, args []any) (int64, error) {
	return r.conn.Exec(ctx, r.renameAfter("UPDATE ", query), args)
}

func (r renaming) Scan(ctx context.Context, query string, args []any, dest ...any) error {
	return r.conn.Scan(ctx, r.renameAfter(" FROM ", query), args, dest...)
}

// renameAfter replaces the word after the keyword. sqlgate allows no spaces in names.
func (r renaming) renameAfter(keyword, query string) string {
	head, rest, _ := strings.Cut(query, keyword)
	_, tail, _ := strings.Cut(rest, " ")
	return head + keyword + r.table + " " + tail
}
