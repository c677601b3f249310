package gormgate

import (
	"context"
	"reflect"
	"slices"

	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/schema"
)

// dropLeftovers removes what a finished query has left in a handle, such as that of Connection.
// The conditions of a query on the gate's table stay, as they do for GORM's update.
func (g *Gate) dropLeftovers(ctx context.Context, db *gorm.DB) error {
	s := db.Statement
	if s.Dest == nil || s.Table == "" && s.TableExpr == nil { // only a query sets Dest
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
	later := withoutQualifier(laterConditions(s), s.Table)
	for _, name := range []string{"WHERE", "FROM", "LIMIT", "UPDATE", "SET", "RETURNING"} {
		delete(s.Clauses, name)
	}
	s.AddClause(clause.Where{Exprs: later})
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
	if _, created := s.Clauses["INSERT"]; created {
		delete(s.Clauses, "RETURNING")
	}
	if _, updated := s.Clauses["UPDATE"]; updated {
		delete(s.Clauses, "SET")
	}
}

// hasLaterModel tells whether a model of the gate's table has replaced that of the finished query.
func (g *Gate) hasLaterModel(s *gorm.Statement) bool {
	model := &gorm.Statement{DB: s.DB}
	return s.Model != nil && model.Parse(s.Model) == nil && model.Table == g.table.name &&
		(s.Schema == nil || s.Schema.ModelType != model.Schema.ModelType)
}

// laterConditions returns the conditions that were added after the finished query. GORM does not
// record where a query's conditions end, but it adds the primary key and soft deletion last.
// Without either, all conditions count as the query's.
func laterConditions(s *gorm.Statement) []clause.Expression {
	where, _ := s.Clauses["WHERE"].Expression.(clause.Where)
	for i, condition := range slices.Backward(where.Exprs) {
		if s.Schema != nil && isAddedLast(s.Schema, columnOf(condition)) {
			return where.Exprs[i+1:]
		}
	}
	return nil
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
