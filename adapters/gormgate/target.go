package gormgate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"gorm.io/gorm"
	"gorm.io/gorm/callbacks"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// resolverCallback is the name under which dbresolver registers its choice of the database.
const resolverCallback = "gorm:db_resolver"

// target is where GORM would send an update: its statement has the connection and the conditions.
type target struct{ statement *gorm.Statement }

// builder is a chain of GORM's callbacks, whose type GORM does not export. A func would do as well,
// but would make Gate a type that can't be compared.
type builder interface{ Execute(db *gorm.DB) *gorm.DB }

// newBuilder returns a chain that runs the scopes of a handle, parses its model, and calls
// completeStatement. GORM runs scopes only at the start of a chain of callbacks, so the gate has a
// chain of its own. The program's chain would not do, even in a dry run: its callbacks expect a
// model and a result, and they can have side effects.
func newBuilder() (builder, error) {
	empty, err := gorm.Open(nil) // without a dialector, GORM has no connection and no callbacks
	if err != nil {
		return nil, err
	}
	chain := empty.Callback().Update()
	return chain, chain.Register("redlatch:complete", completeStatement)
}

// targetOf works on a copy of db, and changes neither db nor its model.
func (g *Gate) targetOf(ctx context.Context, db *gorm.DB, set sqlgate.Values) (target, error) {
	// Without the call of Clauses, Session would bring back the conditions that NewDB has dropped.
	db = db.Clauses().Session(&gorm.Session{Context: ctx, Logger: logger.Discard})
	db = g.chain.Execute(db.Scopes(g.prepareStatement))
	if db.Error != nil {
		return target{}, db.Error
	}
	t := target{db.Statement}
	return t, errors.Join(t.checkTable(g.table), t.checkColumns(set), t.checkClauses())
}

// prepareStatement is a scope, so that it runs after the caller's scopes.
func (g *Gate) prepareStatement(db *gorm.DB) *gorm.DB {
	db = db.Clauses() // a scope may have returned a session, whose statement is shared
	if db.Statement.Table == "" {
		db.Statement.Table = withoutSchema(g.table)
	}
	// GORM would assign the real values to the caller's model before the gate has checked the token.
	db.Statement.Dest = map[string]any{}
	return db
}

// completeStatement adds the primary key of the model and the connection that dbresolver chooses.
func completeStatement(db *gorm.DB) {
	if db.Statement.SQL.Len() > 0 { // checkClauses can't see it, since the chain resets the SQL
		_ = db.AddError(unsupported("Raw"))
	}
	if db.Error != nil {
		return
	}
	if db.Statement.Schema != nil {
		db.Statement.SkipHooks = true // or GORM would set the model's UpdatedAt
		callbacks.SetupUpdateReflectValue(db)
		callbacks.ConvertToAssignments(db.Statement) // without values, it only adds the key
	}
	if route := db.Callback().Update().Get(resolverCallback); route != nil {
		route(db)
	}
}

func withoutSchema(table string) string {
	return table[strings.LastIndex(table, ".")+1:]
}

func unsupported(what string) error {
	return fmt.Errorf("%w: Update can't apply %s; call Admit, and then write with GORM", errors.ErrUnsupported, what)
}

// checkTable refuses a Table or Model that is not the gate's table.
func (t target) checkTable(table string) error {
	s := t.statement
	named := s.Quote(s.Table)
	if s.TableExpr != nil {
		named = s.TableExpr.SQL
	} else if s.Schema != nil && s.Table == withoutSchema(table) { // the default of prepareStatement
		named = s.Quote(s.Schema.Table)
	}
	if named == s.Quote(table) || named == s.Quote(withoutSchema(table)) {
		return nil
	}
	err := fmt.Errorf("%w: the *gorm.DB names the table %s, but the gate is for %s",
		errors.ErrUnsupported, named, s.Quote(table))
	// The gate can't tell whether the schema is the connection's default.
	name := strings.NewReplacer("`", "", `"`, "").Replace(named)
	if withoutSchema(name) == table && s.Quote(name) == named {
		return fmt.Errorf("%w; if that is the same table, give New the sqlgate.Table with Name: %q", err, name)
	}
	return err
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
	_, assigns := s.Clauses["SET"]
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
	case assigns:
		return unsupported("clause.Set")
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
