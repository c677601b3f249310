package gormgate

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/schema"
)

// newSession ends the errors that a finished query can cause.
const newSession = "pass db.Session(&gorm.Session{NewDB: true}).Where(…) with all conditions of the update"

// dropLeftovers removes what GORM has added for a finished query to a handle, such as that of
// Connection. The caller's conditions stay, unless they look exactly like GORM's own.
func (g *Gate) dropLeftovers(db *gorm.DB) *gorm.DB {
	s := db.Statement
	finished := s.Dest != nil || hasClause(s, "SELECT") && hasClause(s, "FROM") // Row sets no Dest
	if !finished {
		return db
	}
	// A name from Table is no leftover: it may choose a tenant's table, or hide a subquery.
	fromModel := s.TableExpr == nil || s.Schema != nil && s.TableExpr.SQL == s.Quote(s.Schema.Table)
	if fromModel && s.Table != "" && s.Table != g.table.name {
		db = leaveOtherTable(db)
	}
	if from, _ := s.Clauses["FROM"].Expression.(clause.From); len(from.Tables) == 0 && len(from.Joins) <= len(s.Joins) {
		delete(s.Clauses, "FROM") // checkJoins still sees these joins
	}
	if hasClause(s, "INSERT") {
		delete(s.Clauses, "RETURNING")
	}
	if hasClause(s, "UPDATE") {
		delete(s.Clauses, "SET")
	}
	return db
}

// leaveOtherTable removes the model of a finished query, and the shape of the query's result.
func leaveOtherTable(db *gorm.DB) *gorm.DB {
	s := db.Statement
	if hasCallersCondition(s) {
		db = db.Scopes(refuseConditions(s.Table))
	} else {
		delete(s.Clauses, "WHERE")
	}
	if !hasLimitZero(s) {
		delete(s.Clauses, "LIMIT")
	}
	delete(s.Clauses, "RETURNING")
	delete(s.Clauses, "soft_delete_enabled")
	if model := (&gorm.Statement{DB: db}); model.Parse(s.Model) != nil || model.Table == s.Table {
		s.Model = nil
	}
	s.Selects = nil
	s.Omits = omittedColumns(s)
	s.Table, s.TableExpr, s.Schema = "", nil, nil
	forgetRoute(db)
	return db
}

// refuseConditions is a scope, because an earlier scope may end the doubt by naming a table.
func refuseConditions(queried string) func(*gorm.DB) *gorm.DB {
	return func(db *gorm.DB) *gorm.DB {
		db = db.Clauses() // a scope may have returned a shared session
		if db.Statement.TableExpr == nil {
			_ = db.AddError(fmt.Errorf("%w: the *gorm.DB has queried %s, so its conditions may be meant for either table; %s",
				errors.ErrUnsupported, queried, newSession))
		}
		return db
	}
}

// omittedColumns adds the columns of the fields in Omit, which GORM finds only with a model.
func omittedColumns(s *gorm.Statement) []string {
	columns := slices.Clone(s.Omits)
	for _, name := range s.Omits {
		columns = append(columns, s.NamingStrategy.ColumnName("", name[strings.LastIndex(name, ".")+1:]))
	}
	return columns
}

// hasCallersCondition tells whether the statement has more than the conditions that GORM adds for
// a primary key and soft deletion. Each of those is discounted only once, because a caller's
// condition can have the same form.
func hasCallersCondition(s *gorm.Statement) bool {
	where, isList := s.Clauses["WHERE"].Expression.(clause.Where)
	if !isList {
		return s.Clauses["WHERE"].Expression != nil
	}
	rest := slices.Clone(where.Exprs)
	keyArgument := len(rest) > 0 && isKeyArgument(rest[0]) && (hasClause(s, "FROM") || hasClause(s, "UPDATE"))
	if keyArgument {
		rest = rest[1:]
	}
	if i := slices.IndexFunc(rest, isSoftDeletion); i >= 0 && hasClause(s, "soft_delete_enabled") {
		rest = slices.Delete(rest, i, i+1)
	}
	return len(rest) > 0 && !isKeyOfModel(s, rest, hasClause(s, "SELECT") && !keyArgument)
}

// isKeyArgument matches the condition of First(&model, 7).
func isKeyArgument(condition clause.Expression) bool {
	in, _ := condition.(clause.IN)
	return in.Column == clause.PrimaryColumn
}

func isSoftDeletion(condition clause.Expression) bool {
	eq, _ := condition.(clause.Eq)
	column, _ := eq.Column.(clause.Column)
	return column.Table == clause.CurrentTable
}

// isKeyOfModel tells whether the conditions are exactly those that a read, an update or a deletion
// makes of the whole key in its model. A key without the column id does not count: a query fills
// its model, so a caller's condition on a key such as tenant_id would look the same.
func isKeyOfModel(s *gorm.Statement, conditions []clause.Expression, mayBeRead bool) bool {
	if s.Schema == nil || !slices.Contains(s.Schema.PrimaryFieldDBNames, "id") ||
		!s.ReflectValue.IsValid() || s.ReflectValue.Type() != s.Schema.ModelType {
		return false
	}
	var read, update []clause.Expression
	var key []any
	for _, field := range s.Schema.PrimaryFields {
		value, _ := field.ValueOf(s.Context, s.ReflectValue)
		key = append(key, value)
		read = append(read, clause.Eq{Column: clause.Column{Table: s.Table, Name: field.DBName}, Value: value})
		update = append(update, clause.Eq{Column: field.DBName, Value: value})
	}
	column, values := schema.ToQueryValues(s.Table, s.Schema.PrimaryFieldDBNames, [][]any{key})
	deletion := []clause.Expression{clause.IN{Column: column, Values: values}}
	if hasClause(s, "UPDATE") || hasClause(s, "DELETE") { // a soft deletion is an UPDATE
		return reflect.DeepEqual(conditions, update) || reflect.DeepEqual(conditions, deletion)
	}
	return mayBeRead && reflect.DeepEqual(conditions, read)
}
