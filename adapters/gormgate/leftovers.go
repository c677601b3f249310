package gormgate

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/schema"
)

// dropLeftovers removes what a finished query has left in a handle, such as that of Connection.
// The conditions of a query on the gate's table stay, as they do for GORM's update.
func (g *Gate) dropLeftovers(ctx context.Context, db *gorm.DB) error {
	s := db.Statement
	finished := s.Dest != nil || hasClause(s, "SELECT") && hasClause(s, "FROM") // Row sets no Dest
	if !finished || s.Table == "" && s.TableExpr == nil {
		return nil
	}
	own, err := g.isOwnTable(ctx, s, tableOf(s))
	if err != nil {
		return err
	}
	if own {
		dropGeneratedClauses(s)
		return nil
	}
	unused, err := g.unusedConditions(ctx, s)
	if err != nil {
		return err
	}
	for _, name := range []string{"WHERE", "FROM", "LIMIT", "UPDATE", "SET", "RETURNING"} {
		delete(s.Clauses, name)
	}
	s.AddClause(clause.Where{Exprs: withoutQualifier(unused, s.Table)})
	if !g.hasLaterModel(s) {
		s.Model = nil
	}
	s.Table, s.TableExpr, s.Schema = "", nil, nil
	s.Selects, s.Omits = nil, nil
	forgetRoute(db)
	return nil
}

// dropGeneratedClauses removes the clauses that checkClauses would blame on the caller.
func dropGeneratedClauses(s *gorm.Statement) {
	if from, _ := s.Clauses["FROM"].Expression.(clause.From); len(from.Tables) == 0 {
		delete(s.Clauses, "FROM") // from Joins
	}
	if hasClause(s, "INSERT") {
		delete(s.Clauses, "RETURNING")
	}
	if hasClause(s, "UPDATE") {
		delete(s.Clauses, "SET")
	}
}

// hasLaterModel tells whether a model of the gate's table has replaced that of the finished query.
func (g *Gate) hasLaterModel(s *gorm.Statement) bool {
	model := &gorm.Statement{DB: s.DB}
	return s.Model != nil && model.Parse(s.Model) == nil && model.Table == g.table.name &&
		(s.Schema == nil || s.Schema.ModelType != model.Schema.ModelType)
}

// unusedConditions returns the conditions that the finished query can't have used. GORM does not
// record where a query's conditions end, but there are two signs: GORM adds the primary key and
// soft deletion last, and a query's conditions name columns of its tables.
func (g *Gate) unusedConditions(ctx context.Context, s *gorm.Statement) ([]clause.Expression, error) {
	where, _ := s.Clauses["WHERE"].Expression.(clause.Where)
	doubtful := where.Exprs
	var later []clause.Expression
	for i, condition := range where.Exprs {
		if s.Schema != nil && isAddedLast(s.Schema, columnOf(condition)) {
			doubtful, later = where.Exprs[:i], where.Exprs[i+1:]
		}
	}
	from, _ := s.Clauses["FROM"].Expression.(clause.From)
	joined := from.Joins != nil || len(from.Tables) > 0 // a finished join may leave an empty list
	switch {
	case !hasClause(s, "FROM") && !hasClause(s, "UPDATE"): // Raw and Create use no conditions
		return slices.Concat(doubtful, later), nil
	case len(doubtful) == 0, joined: // a join may have any column
		return later, nil
	}
	columns, err := readColumns(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("read the columns of %s, which the *gorm.DB has queried: %w", tableOf(s).text, err)
	}
	unused := slices.DeleteFunc(slices.Clone(doubtful), func(c clause.Expression) bool { return g.namesAny(s, c, columns) })
	return append(unused, later...), nil
}

// readColumns asks the database, because a query may have no model, or a model with fewer columns.
func readColumns(ctx context.Context, s *gorm.Statement) ([]string, error) {
	query, args := render(s, gorm.Expr("SELECT * FROM ? WHERE 1 = 0", clause.Table{Name: clause.CurrentTable}))
	rows, err := s.ConnPool.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	return columns, errors.Join(err, rows.Err())
}

// columnForm matches a word with its table, if it has a table.
var columnForm = regexp.MustCompile(`(?:(\w+)` + quote + `\.` + quote + `)?([\pL\w$]+)`)

// namesAny tells whether the condition has one of the columns, other than after the gate's table.
func (g *Gate) namesAny(s *gorm.Statement, condition clause.Expression, columns []string) bool {
	text, _ := render(s, condition)
	for _, match := range columnForm.FindAllStringSubmatch(text, -1) {
		table, word := match[1], match[2]
		ofGate := table == g.table.name && table != s.Table // another schema may have the same name
		if !ofGate && slices.ContainsFunc(columns, func(column string) bool { return strings.EqualFold(column, word) }) {
			return true
		}
	}
	return false
}

func isAddedLast(model *schema.Schema, column string) bool {
	field := model.FieldsByDBName[column]
	if field == nil {
		return column == clause.PrimaryKey
	}
	_, softDeletion := reflect.New(field.IndirectFieldType).Interface().(schema.QueryClausesInterface)
	return field.PrimaryKey || softDeletion
}

// columnOf returns the column that a condition compares with values, or "".
func columnOf(condition clause.Expression) string {
	var column any
	switch c := condition.(type) {
	case clause.Eq:
		column = c.Column
	case clause.IN:
		column = c.Column
	}
	if c, ok := column.(clause.Column); ok {
		return c.Name
	}
	name, _ := column.(string)
	return name
}

// withoutQualifier copies conditions without the finished query's table, which GORM puts before
// the columns of later maps and structs.
func withoutQualifier(conditions []clause.Expression, table string) []clause.Expression {
	bare := func(column any) any {
		if c, ok := column.(clause.Column); ok && c.Table == table {
			c.Table = ""
			return c
		}
		return column
	}
	result := slices.Clone(conditions)
	for i, condition := range conditions {
		switch c := condition.(type) {
		case clause.Eq:
			result[i] = clause.Eq{Column: bare(c.Column), Value: c.Value}
		case clause.IN:
			result[i] = clause.IN{Column: bare(c.Column), Values: c.Values}
		case clause.AndConditions:
			result[i] = clause.AndConditions{Exprs: withoutQualifier(c.Exprs, table)}
		case clause.OrConditions:
			result[i] = clause.OrConditions{Exprs: withoutQualifier(c.Exprs, table)}
		case clause.NotConditions:
			result[i] = clause.NotConditions{Exprs: withoutQualifier(c.Exprs, table)}
		}
	}
	return result
}
