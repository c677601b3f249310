package gormgate

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"gorm.io/gorm"
	"gorm.io/gorm/callbacks"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// target is where GORM would send an update. Its statement has the conditions.
type target struct {
	statement *gorm.Statement
	driver    sqlgate.Driver
}

// mergedContext is a call's context that also has the values of the handle's context.
type mergedContext struct {
	context.Context
	fallback func(key any) any
}

func withValuesOf(ctx context.Context, db *gorm.DB) context.Context {
	if db.Statement.Context == nil {
		return ctx
	}
	// WithoutCancel hides the value through which context.Cause would find the handle's cause.
	return mergedContext{ctx, context.WithoutCancel(db.Statement.Context).Value}
}

func (c mergedContext) Value(key any) any {
	if value := c.Context.Value(key); value != nil {
		return value
	}
	return c.fallback(key)
}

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
	db = db.Clauses().Session(&gorm.Session{Context: ctx, Logger: logger.Discard}).Clauses()
	db = g.build(g.dropLeftovers(db))
	if db.Error == nil {
		route(db)
	}
	if db.Error != nil {
		return target{}, db.Error
	}
	driver, err := g.driverFor(ctx, db.Statement)
	t := target{db.Statement, driver}
	return t, errors.Join(err, t.checkColumns(set), t.checkJoins(), t.checkClauses())
}

// build runs the chain. A handle that names no table gets the gate's table.
func (g *Gate) build(db *gorm.DB) *gorm.DB {
	// GORM rejects a statement without a table, but a default in Table would hide a model's table.
	placeholder := &clause.Expr{SQL: db.Statement.Quote(g.table.name)}
	db = g.chain.Execute(db.Scopes(func(db *gorm.DB) *gorm.DB { // after the caller's scopes
		db = db.Clauses() // a scope may have returned a session, whose statement is shared
		if db.Statement.TableExpr == nil {
			db.Statement.TableExpr = placeholder
		} else if db.Statement.Table == "" {
			db.Statement.Table = g.table.name
		}
		// GORM would assign the real values to the caller's model before the token is checked.
		db.Statement.Dest = map[string]any{}
		return db
	}))
	if db.Statement.TableExpr == placeholder {
		db.Statement.TableExpr = nil
	}
	if db.Statement.Table == "" {
		db.Statement.Table = g.table.name
	}
	return db
}

// completeStatement adds the primary key of the model.
func completeStatement(db *gorm.DB) {
	if db.Statement.SQL.Len() > 0 { // checkClauses can't see it, since the chain resets the SQL
		_ = db.AddError(unsupported("Raw"))
	}
	if db.Error == nil && db.Statement.Schema != nil {
		db.Statement.SkipHooks = true // or GORM would set the model's UpdatedAt
		bracketConditions(db.Statement)
		callbacks.SetupUpdateReflectValue(db)
		callbacks.ConvertToAssignments(db.Statement) // without values, it only adds the key
	}
}

// bracketConditions makes the model's key bind all alternatives of an Or. GORM does that only as a
// side effect of adding the condition for soft deletion.
func bracketConditions(s *gorm.Statement) {
	where, _ := s.Clauses["WHERE"].Expression.(clause.Where)
	if len(where.Exprs) > 0 && len(s.Schema.UpdateClauses) > 0 && !s.Unscoped && !hasClause(s, "soft_delete_enabled") {
		delete(s.Clauses, "WHERE")
		s.AddClause(clause.Where{Exprs: []clause.Expression{clause.And(slices.Clone(where.Exprs)...)}})
	}
}

func unsupported(what string) error {
	return fmt.Errorf("%w: Update can't apply %s; call Admit and then write with GORM, or %s",
		errors.ErrUnsupported, what, newSession)
}

// checkColumns refuses a column that the handle leaves out, or that only Create may write.
func (t target) checkColumns(set sqlgate.Values) error {
	selection, onlySelected := t.statement.SelectAndOmitColumns(false, false)
	prefix := t.statement.Table + "."
	for column := range set {
		if model := t.statement.Schema; model != nil {
			if field := model.LookUpField(column); field != nil && field.Creatable && !field.Updatable {
				return fmt.Errorf("%w: the model tags the column %q with <-:create", errors.ErrUnsupported, column)
			}
		}
		selected, listed := selection[column]
		if !listed { // GORM resolves these forms only with a model
			selected = !onlySelected || selection["*"] || selection[prefix+"*"] || selection[prefix+column]
		}
		if !selected || slices.Contains(t.statement.Omits, "*") {
			return unsupported(fmt.Sprintf("a Select or Omit that leaves out the column %q", column))
		}
	}
	return nil
}

const (
	identifier = quote + `[\pL_][\pL\w]*` + quote
	dotted     = identifier + `(?:\.` + identifier + `)*`
)

// plainJoin matches the name of an association, or a join that only links two columns.
var plainJoin = regexp.MustCompile(`(?i)^\s*(?:[\pL\w.]+|(?:(?:LEFT|OUTER|INNER)\s+)*JOIN\s+` + dotted +
	`(?:\s+AS)?(?:\s+` + identifier + `)?\s+ON\s+` + dotted + `\s*=\s*` + identifier + `\.` + dotted + `)\s*$`)

// checkJoins refuses a join that has a condition of its own. GORM's update would ignore that
// condition, although the handle's queries obey it.
func (t target) checkJoins() error {
	for _, join := range t.statement.Joins {
		if join.On != nil || !plainJoin.MatchString(join.Name) {
			return fmt.Errorf("%w: Update can't apply the condition in Joins(%q); make it a subquery, and %s",
				errors.ErrUnsupported, join.Name, newSession)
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
	switch {
	case len(from.Joins) > 0, len(from.Tables) > 0:
		return unsupported("clause.From")
	case limit.Offset > 0, hasLimitZero(s):
		return unsupported("Offset or Limit(0)")
	case update != clause.Update{}:
		return unsupported("clause.Update")
	case hasClause(s, "RETURNING"):
		return unsupported("clause.Returning")
	case hasClause(s, "SET"):
		return unsupported("clause.Set")
	}
	return nil
}

func hasLimitZero(s *gorm.Statement) bool {
	limit, _ := s.Clauses["LIMIT"].Expression.(clause.Limit)
	return limit.Limit != nil && *limit.Limit == 0
}

func hasClause(s *gorm.Statement, name string) bool {
	_, ok := s.Clauses[name]
	return ok
}

// condition returns the conditions of the update, or nil if it has none.
func (t target) condition() sqlgate.Condition {
	s := t.statement
	where := s.Clauses["WHERE"].Expression
	if list, ok := where.(clause.Where); ok {
		if len(list.Exprs) == 0 {
			return nil
		}
		where = clause.Where{Exprs: slices.Clone(list.Exprs)} // Build reorders the handle's list
	}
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
