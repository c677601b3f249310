package gormgate_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"gorm.io/gorm"
	"gorm.io/gorm/callbacks"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/utils/tests"

	"github.com/redlatch/redlatch/adapters/gormgate"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// These tests run with the oldest GORM that the adapter supports, which go.mod names.

type order struct {
	gorm.Model
	State string
	Items []item
}

func (*order) BeforeUpdate(*gorm.DB) error { return errors.New("a hook has run") }

type item struct {
	gorm.Model
	OrderID uint
}

type shopOrder struct{ ID uint }

func (shopOrder) TableName() string { return "shop.orders" }

// recorder is a connection that lists its statements.
type recorder struct {
	gorm.ConnPool
	statements []string
}

func (r *recorder) ExecContext(_ context.Context, query string, args ...any) (sql.Result, error) {
	r.statements = append(r.statements, tests.DummyDialector{}.Explain(query, args...))
	return driver.RowsAffected(1), nil
}

func openRecorder(t *testing.T) (*gorm.DB, *recorder) {
	sent := &recorder{}
	db, err := gorm.Open(tests.DummyDialector{}, &gorm.Config{ConnPool: sent})
	require.NoError(t, err)
	return db, sent
}

const shipment = "UPDATE `orders` SET `fence` = 34, `state` = \"shipped\" WHERE `id` = 7 AND `fence` <= 34"

func ship(t *testing.T, db *gorm.DB) error {
	orders, err := gormgate.New(sqlgate.Table{Dialect: sqlgate.MySQL, Name: "orders"})
	require.NoError(t, err)
	return orders.Update(t.Context(), db, 7, 34, sqlgate.Values{"state": "shipped"})
}

func TestUpdateAddsTheConditionsOfItsHandleAndNothingElse(t *testing.T) {
	db, sent := openRecorder(t)
	scope := func(db *gorm.DB) *gorm.DB { return db.Where("a = ?", 1) }
	model := order{Model: gorm.Model{ID: 8}, Items: []item{{}}}
	for name, c := range map[string]struct {
		db        *gorm.DB
		condition string
	}{
		"none":           {db, ""},
		"Or":             {db.Where("a = ?", 1).Or("b = ?", 2), " AND (a = 1 OR b = 2)"},
		"key and Or":     {db.Model(&model).Where("a = ?", 1).Or("b = ?", 2), " AND ((a = 1 OR b = 2) AND `id` = 8)"},
		"scope":          {db.Scopes(scope), " AND (a = 1)"},
		"nested scope":   {db.Scopes(func(db *gorm.DB) *gorm.DB { return db.Scopes(scope) }), " AND (a = 1)"},
		"scoped session": {db.Scopes(func(db *gorm.DB) *gorm.DB { return scope(db).WithContext(t.Context()) }), " AND (a = 1)"},
		"NewDB":          {scope(db).Session(&gorm.Session{NewDB: true}), ""},
		"primary key":    {db.Model(&model), " AND (`id` = 8)"},
		"Select":         {db.Model(&model).Select("State"), " AND (`id` = 8)"},
		"soft deletion":  {db.Model(&order{}), ""},
		"several keys":   {db.Model([]order{model, {Model: gorm.Model{ID: 7}}}), " AND (`id` IN (8,7))"},
		"model by value": {db.Model(model), " AND (`id` = 8)"},
		"nil model":      {db.Model((*order)(nil)), ""},
		"leading Or":     {db.Or("a = ?", 1).Or("b = ?", 2), " AND (a = 1 OR b = 2)"},
		"Joins":          {db.Joins("JOIN items ON order_id = orders.id"), ""},
		"Select all":     {db.Select("*"), ""},
		"Select table":   {db.Select("orders.*"), ""},
		"empty Where":    {db.Clauses(clause.Where{}), ""},
		"without effect": {db.Table("orders").Omit("total").Order("id").Limit(1).Clauses(clause.Locking{Strength: "UPDATE"}), ""},
	} {
		for range 3 { // the handle stays as it was
			sent.statements = nil
			require.NoError(t, ship(t, c.db), name)
			require.Equal(t, []string{shipment + c.condition}, sent.statements, name)
		}
	}
	require.Equal(t, order{Model: gorm.Model{ID: 8}, Items: []item{{}}}, model)
}

func TestUpdateRefusesWhatItCannotApply(t *testing.T) {
	db, sent := openRecorder(t)
	for words, handle := range map[string]*gorm.DB{
		"`archive`":        db.Table("archive"),
		"orders, items":    db.Table("orders, items"),
		"`items`":          db.Model(&item{}),
		"`orders_2`":       db.Scopes(func(db *gorm.DB) *gorm.DB { return db.Table("orders_2") }),
		"Select":           db.Select("total"),
		"Omit":             db.Model(&order{}).Omit("State"),
		"tenant = ?":       db.Joins("JOIN items ON order_id = orders.id AND tenant = ?", 2),
		"i.tenant = 2":     db.Joins("JOIN items i ON i.tenant = 2"),
		"i.paid = true":    db.Joins("JOIN items i ON i.paid = true"),
		`Joins("Items")`:   db.Joins("Items", db.Where("tenant = 2")),
		"Raw":              db.Raw("SELECT 1"),
		"Offset":           db.Offset(1),
		"Limit(0)":         db.Limit(0),
		"clause.From":      db.Clauses(clause.From{Tables: []clause.Table{{Name: "items"}}}),
		"clause.Returning": db.Clauses(clause.Returning{}),
		"clause.Set":       db.Clauses(clause.Assignments(map[string]any{"total": 1})),
		"clause.Update":    db.Clauses(clause.Update{Table: clause.Table{Name: "archive"}}),
	} {
		err := ship(t, handle)
		require.ErrorIs(t, err, errors.ErrUnsupported, words)
		require.ErrorContains(t, err, words)
	}
	require.Empty(t, sent.statements)
	require.NoError(t, ship(t, db))
}

// A program may make a field read-only so that only the gate writes its column.
func TestUpdateRefusesOnlyTheTagForCreation(t *testing.T) {
	type order struct {
		Number   string `gorm:"<-:create"`
		ReadOnly string `gorm:"->"`
		Never    string `gorm:"<-:false"`
		Ignored  string `gorm:"-"`
		Both     string `gorm:"<-:create,update"`
	}
	db, sent := openRecorder(t)
	orders, err := gormgate.New(sqlgate.Table{Dialect: sqlgate.MySQL, Name: "orders"})
	require.NoError(t, err)
	write := func(column string) error {
		return orders.Update(t.Context(), db.Model(&order{}), 7, 34, sqlgate.Values{column: "a"})
	}
	require.ErrorIs(t, write("number"), errors.ErrUnsupported)
	require.ErrorIs(t, write("Number"), errors.ErrUnsupported)
	require.Empty(t, sent.statements)
	for _, column := range []string{"read_only", "never", "ignored", "both", "unknown"} {
		require.NoError(t, write(column), column)
	}
}

func TestUpdateTellsAnotherModelsKeyFromACondition(t *testing.T) {
	db, sent := openRecorder(t)
	callbacks.RegisterDefaultCallbacks(db, &callbacks.Config{})
	require.NoError(t, db.Callback().Query().Replace("gorm:query", callbacks.BuildQuerySQL))
	db.SkipDefaultTransaction = true
	third := func() *item { return &item{Model: gorm.Model{ID: 3}} }
	for name, query := range map[string]func(*gorm.DB) *gorm.DB{
		"argument": func(db *gorm.DB) *gorm.DB { return db.First(&item{}, 3) },
		"read":     func(db *gorm.DB) *gorm.DB { return db.First(third()) },
		"update":   func(db *gorm.DB) *gorm.DB { return db.Model(third()).Update("order_id", 7) },
		"deletion": func(db *gorm.DB) *gorm.DB { return db.Delete(third()) },
	} {
		require.NoError(t, ship(t, query(db)), name)
		require.Equal(t, shipment, sent.statements[len(sent.statements)-1], name)
		for _, condition := range []any{"tenant = 2", &order{State: "paid"}, map[string]any{"id": uint(3)}} {
			require.ErrorIs(t, ship(t, query(db.Where(condition))), errors.ErrUnsupported, name)
			require.ErrorIs(t, ship(t, query(db).Where(condition)), errors.ErrUnsupported, name)
		}
	}
}

func TestUpdateWithASchemaTakesOnlyThatSchema(t *testing.T) {
	db, sent := openRecorder(t)
	orders, err := gormgate.New(sqlgate.Table{Dialect: sqlgate.MySQL, Name: "shop.orders"})
	require.NoError(t, err)
	for _, handle := range []*gorm.DB{db, db.Table("shop.orders"), db.Table("`shop`.`orders`"), db.Model(&shopOrder{})} {
		sent.statements = nil
		require.NoError(t, orders.Update(t.Context(), handle, 7, 34, nil))
		require.Len(t, sent.statements, 1)
	}
	for _, other := range []string{"other.orders", "shop.items", "items, shop.orders"} {
		require.ErrorIs(t, orders.Update(t.Context(), db.Table(other), 7, 34, nil), errors.ErrUnsupported)
	}
}

func TestUpdateKeepsTheAliasAndHintOfItsTable(t *testing.T) {
	db, sent := openRecorder(t)
	for _, suffix := range []string{" o", " as `o`", " FORCE INDEX (a)", " AS o USE KEY(a, b)"} {
		sent.statements = nil
		require.NoError(t, ship(t, db.Table("orders"+suffix)))
		require.Contains(t, sent.statements[0], "UPDATE `orders`"+suffix+" SET `fence`")
	}
}

func TestScopeSeesTheValuesOfBothContexts(t *testing.T) {
	type key string
	db, sent := openRecorder(t)
	ended, cancel := context.WithCancel(context.WithValue(context.WithValue(t.Context(), key("a"), 1), key("b"), 1))
	cancel()
	db = db.WithContext(ended).Scopes(func(db *gorm.DB) *gorm.DB {
		ctx := db.Statement.Context
		require.NoError(t, context.Cause(ctx))
		return db.Where("a = ? AND b = ?", ctx.Value(key("a")), ctx.Value(key("b")))
	})
	orders, err := gormgate.New(sqlgate.Table{Dialect: sqlgate.MySQL, Name: "orders"})
	require.NoError(t, err)
	ctx := context.WithValue(t.Context(), key("b"), 2)
	require.NoError(t, orders.Update(ctx, db, 7, 34, sqlgate.Values{"state": "shipped"}))
	require.Equal(t, []string{shipment + " AND (a = 1 AND b = 2)"}, sent.statements)
}

func TestUpdateRunsNoCallbackButThatOfDBResolver(t *testing.T) {
	db, sent := openRecorder(t)
	source := &recorder{}
	chain := db.Callback().Update()
	unwanted := func(db *gorm.DB) {
		t.Error("a callback of the program has run")
		db.Where("tenant = ?", 5)
	}
	require.NoError(t, errors.Join(
		chain.Before("gorm:update").Register("before", unwanted),
		chain.After("gorm:update").Register("after", unwanted),
		chain.Before("*").Register("gorm:db_resolver", func(db *gorm.DB) {
			require.Equal(t, "orders", db.Statement.Table)
			db.Statement.ConnPool = source
		}),
	))
	require.NoError(t, ship(t, db))
	require.NoError(t, ship(t, db.Model(&order{}).Where("a = ?", 1)))
	require.Equal(t, []string{shipment, shipment + " AND (a = 1)"}, source.statements)
	require.Empty(t, sent.statements)
}

func TestUpdateReturnsTheErrorOfAScope(t *testing.T) {
	db, sent := openRecorder(t)
	errNoTenant := errors.New("no tenant")
	require.ErrorIs(t, ship(t, db.Scopes(func(db *gorm.DB) *gorm.DB {
		_ = db.AddError(errNoTenant)
		return db
	})), errNoTenant)
	require.Empty(t, sent.statements)
}
