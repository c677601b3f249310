package writes

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	_ "github.com/go-sql-driver/mysql" // registers "mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // registers "pgx"
	gormmysql "gorm.io/driver/mysql"
	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/adapters/gormgate"
	"github.com/redlatch/redlatch/adapters/pgxgate"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/sqltx"
)

// Driver is the library with which Go reaches a database.
type Driver string

// The drivers. Pgx is only for PostgreSQL.
const (
	Standard Driver = "database/sql"
	Pgx      Driver = "pgx"
	GORM     Driver = "GORM"
)

// Target says how a client reaches a database.
type Target struct {
	Database Database
	Driver   Driver
	Address  string // host:port of the server, or of a proxy before the server
}

func (t Target) dsn() string {
	dsn := strings.Replace(t.Database.DSN, t.Database.Address(), t.Address, 1)
	if t.Database.Dialect == sqlgate.Postgres {
		return dsn + "&search_path=shop"
	}
	return dsn + "shop"
}

// JDBC returns the URL for Java.
func (t Target) JDBC() string {
	if t.Database.Dialect == sqlgate.Postgres {
		return "jdbc:postgresql://" + t.Address + "/postgres?user=test&sslmode=disable&currentSchema=shop"
	}
	return "jdbc:mariadb://" + t.Address + "/shop?user=root"
}

// Work is what a transaction does.
type Work func(ctx context.Context, tx transaction) error

// transaction is an open transaction of any driver. Its statements have "?" for each argument.
type transaction interface {
	queryInts(ctx context.Context, query string, args []any) ([]int64, error)
	exec(ctx context.Context, statement string, args []any) error
}

// Pool is a driver's pool of connections, with its default settings.
type Pool struct {
	// Transact runs the work in the driver's own transaction.
	Transact func(ctx context.Context, work Work) error
	// RunLocked runs the work with sqltx.
	RunLocked func(ctx context.Context, lock redlatch.Locker, work Work) error
	Close     func() error
}

// Open returns a new pool.
func (t Target) Open(ctx context.Context) (Pool, error) {
	if t.Driver == Pgx {
		return openPgx(ctx, t.dsn())
	}
	postgres, name := t.Database.Dialect == sqlgate.Postgres, "mysql"
	if postgres {
		name = "pgx"
	}
	db, err := sql.Open(name, t.dsn())
	switch {
	case err != nil:
		return Pool{}, err
	case t.Driver == Standard:
		return standardPool(db, postgres), nil
	case postgres:
		return openGORM(db, gormpostgres.New(gormpostgres.Config{Conn: db}))
	default:
		return openGORM(db, gormmysql.New(gormmysql.Config{Conn: db}))
	}
}

// newPool joins a driver's two ways to run a transaction of the type Tx.
func newPool[Tx any](transact func(context.Context, func(Tx) error) error, locked *sqltx.DB[Tx],
	wrap func(Tx) transaction, closePool func() error,
) Pool {
	return Pool{
		Transact: func(ctx context.Context, work Work) error {
			return transact(ctx, func(tx Tx) error { return work(ctx, wrap(tx)) })
		},
		RunLocked: func(ctx context.Context, lock redlatch.Locker, work Work) error {
			return locked.Run(ctx, lock, func(ctx context.Context, tx Tx) error { return work(ctx, wrap(tx)) })
		},
		Close: closePool,
	}
}

// numbered writes the placeholders as PostgreSQL does.
func numbered(statement string) string {
	var text strings.Builder
	for i, part := range strings.Split(statement, "?") {
		if i > 0 {
			fmt.Fprint(&text, "$", i)
		}
		text.WriteString(part)
	}
	return text.String()
}

func standardPool(db *sql.DB, postgres bool) Pool {
	transact := func(ctx context.Context, work func(*sql.Tx) error) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		if err := work(tx); err != nil {
			return errors.Join(err, tx.Rollback())
		}
		return tx.Commit()
	}
	return newPool(transact, sqltx.New(db, nil), func(tx *sql.Tx) transaction { return standardTx{tx, postgres} }, db.Close)
}

type standardTx struct {
	tx       *sql.Tx
	postgres bool
}

func (t standardTx) spelling(statement string) string {
	if t.postgres {
		return numbered(statement)
	}
	return statement
}

func (t standardTx) queryInts(ctx context.Context, query string, args []any) (all []int64, err error) {
	rows, err := t.tx.QueryContext(ctx, t.spelling(query), args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var n int64
		if err := rows.Scan(&n); err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, rows.Err()
}

func (t standardTx) exec(ctx context.Context, statement string, args []any) error {
	_, err := t.tx.ExecContext(ctx, t.spelling(statement), args...)
	return err
}

func openPgx(ctx context.Context, dsn string) (Pool, error) {
	pool, err := pgxpool.New(ctx, dsn)
	if err != nil {
		return Pool{}, err
	}
	transact := func(ctx context.Context, work func(pgx.Tx) error) error { return pgx.BeginFunc(ctx, pool, work) }
	wrap := func(tx pgx.Tx) transaction { return pgxTx{tx} }
	return newPool(transact, pgxgate.NewDB(pool, pgx.TxOptions{}), wrap, func() error { pool.Close(); return nil }), nil
}

type pgxTx struct{ tx pgx.Tx }

func (t pgxTx) queryInts(ctx context.Context, query string, args []any) ([]int64, error) {
	rows, err := t.tx.Query(ctx, numbered(query), args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[int64])
}

func (t pgxTx) exec(ctx context.Context, statement string, args []any) error {
	_, err := t.tx.Exec(ctx, numbered(statement), args...)
	return err
}

func openGORM(db *sql.DB, dialector gorm.Dialector) (Pool, error) {
	orm, err := gorm.Open(dialector, &gorm.Config{Logger: logger.Discard})
	if err != nil {
		return Pool{}, errors.Join(err, db.Close())
	}
	transact := func(ctx context.Context, work func(*gorm.DB) error) error {
		return orm.WithContext(ctx).Transaction(work)
	}
	return newPool(transact, gormgate.NewDB(orm, nil), func(tx *gorm.DB) transaction { return gormTx{tx} }, db.Close), nil
}

// gormTx needs no context, because its *gorm.DB has that of the work.
type gormTx struct{ tx *gorm.DB }

func (t gormTx) queryInts(_ context.Context, query string, args []any) (all []int64, err error) {
	err = t.tx.Raw(query, args...).Scan(&all).Error
	return all, err
}

func (t gormTx) exec(_ context.Context, statement string, args []any) error {
	return t.tx.Exec(statement, args...).Error
}
