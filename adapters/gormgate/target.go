package gormgate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// dryRunColumn is the only column that the dry run sets. With a real column, GORM would assign the
// value to the caller's model before the gate has checked the token.
const dryRunColumn = "redlatch_dry_run"

// target is where GORM would send an update: its statement has the connection and the conditions.
type target struct{ statement *gorm.Statement }

// targetOf lets GORM build an update without sending it. Scopes, the model's primary key and
// plugins such as dbresolver take effect only then.
func (g *Gate) targetOf(ctx context.Context, db *gorm.DB, set sqlgate.Values) (target, error) {
	// Without the call of Clauses, Session would bring back the conditions that NewDB has dropped.
	dryRun := db.Clauses().Session(&gorm.Session{
		Context:                ctx,
		DryRun:                 true,
		SkipDefaultTransaction: true,
		AllowGlobalUpdate:      true, // the gate adds the key
		Logger:                 logger.Discard,
	})
	result := dryRun.Scopes(g.prepareDryRun).UpdateColumn(dryRunColumn, 0)
	if result.Error != nil {
		return target{}, fmt.Errorf("gormgate: build the update of %s: %w", g.table, result.Error)
	}
	t := target{result.Statement}
	return t, errors.Join(t.checkTable(g.table), t.checkColumns(set), t.checkClauses())
}

// prepareDryRun is a scope, so that it runs after the caller's scopes.
func (g *Gate) prepareDryRun(db *gorm.DB) *gorm.DB {
	db = db.Clauses() // a scope may have returned a session, whose statement is shared
	statement := db.Statement
	if statement.Table == "" {
		statement.Table = withoutSchema(g.table)
	}
	statement.Omits = append(slices.Clone(statement.Omits), clause.Associations)
	// This mark tells GORM that soft deletion is dealt with. Unscoped would also turn off the
	// conditions of plugins that respect it, such as a filter by tenant.
	statement.Clauses["soft_delete_enabled"] = clause.Clause{}
	return db
}

func withoutSchema(table string) string {
	return table[strings.LastIndex(table, ".")+1:]
}

func unsupported(what string) error {
	return fmt.Errorf("gormgate: %w: Update can't apply %s; call Admit, and then write with GORM", errors.ErrUnsupported, what)
}

// checkTable refuses a Table or Model that is not the gate's table.
func (t target) checkTable(table string) error {
	s := t.statement
	named := s.Quote(s.Table)
	if s.TableExpr != nil {
		named = s.TableExpr.SQL
	} else if s.Schema != nil && s.Table == withoutSchema(table) { // the default of prepareDryRun
		named = s.Quote(s.Schema.Table)
	}
	if named == s.Quote(table) || named == s.Quote(withoutSchema(table)) {
		return nil
	}
	return fmt.Errorf("gormgate: %w: the *gorm.DB names the table %s, but the gate is for %s",
		errors.ErrUnsupported, named, s.Quote(table))
}

// checkColumns refuses a column that GORM would not write.
func (t target) checkColumns(set sqlgate.Values) error {
	selection, onlySelected := t.statement.SelectAndOmitColumns(false, false)
	for column := range set {
		selected, listed := selection[column]
		if !selected && (listed || onlySelected) {
			return unsupported(fmt.Sprintf("a Select or Omit that leaves out the column %q", column))
		}
	}
	return nil
}

// checkClauses refuses the clauses that the gate's statement lacks, if they can matter for one row.
func (t target) checkClauses() error {
	s := t.statement
	from, _ := s.Clauses["FROM"].Expression.(clause.From)
	limit, _ := s.Clauses["LIMIT"].Expression.(clause.Limit)
	update, _ := s.Clauses["UPDATE"].Expression.(clause.Update)
	_, returning := s.Clauses["RETURNING"]
	switch {
	case len(s.Joins) > 0, len(from.Joins) > 0, len(from.Tables) > 0:
		return unsupported("Joins or clause.From")
	case limit.Offset > 0, limit.Limit != nil && *limit.Limit == 0:
		return unsupported("Offset or Limit(0)")
	case update != clause.Update{}:
		return unsupported("clause.Update")
	case returning:
		return unsupported("clause.Returning")
	case s.SQL.Len() > 0 && !strings.Contains(s.SQL.String(), dryRunColumn):
		return unsupported("Raw or clause.Set")
	}
	return nil
}

// condition returns the conditions of the update, or nil if it has none.
func (t target) condition() sqlgate.Condition {
	s := t.statement
	where := s.Clauses["WHERE"].Expression
	if where == nil {
		return nil
	}
	return func(args []any) (string, []any, error) {
		s.SQL.Reset()
		s.Vars = args // GORM numbers its placeholders after these
		where.Build(s)
		return s.SQL.String(), s.Vars, s.Error
	}
}
