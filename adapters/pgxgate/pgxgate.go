// Package pgxgate runs github.com/jackc/pgx/v5 transactions under locks, and prevents a former lock
// holder from overwriting the work of a later holder. It is for programs that use pgx without
// database/sql. The pgx version that it uses requires PostgreSQL 15 or newer.
//
// [NewDB] returns a [sqltx] DB for pgx. Its Run method acquires the lock, checks the lock's fencing
// token against the row, calls your function, commits, and then releases the lock:
//
//	db := pgxgate.NewDB(pool, pgx.TxOptions{})
//	stock, err := sqltx.InRows[string](client, "lock:stock:",
//		sqlgate.Table{Dialect: sqlgate.Postgres, Name: "stock", Key: "item"})
//	…
//	err = db.Run(ctx, stock.Locker("lamp"), func(ctx context.Context, tx pgx.Tx) error {
//		_, err := tx.Exec(ctx, "UPDATE stock SET price = 25 WHERE item = 'lamp'")
//		return err
//	})
//
// Use [Gate] if the token comes from another process, or if another library owns the transaction.
// Package [sqlgate] explains the rules for those cases, and describes the tables, guarantees and
// errors.
//
// # What is not guaranteed
//
//   - A fence does not stop a writer that never checks its token.
//   - Java's tokens restart at 1 when Redis loses data. The gate rejects them until Go has acquired
//     that lock.
package pgxgate

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
)

// DB executes the statements of Update. It can be a *pgxpool.Pool, a *pgx.Conn or a pgx.Tx.
type DB interface {
	Exec(ctx context.Context, query string, args ...any) (pgconn.CommandTag, error)
	QueryRow(ctx context.Context, query string, args ...any) pgx.Row
}

// Gate rejects stale writes to the rows of one table. It holds no connection and is safe for
// concurrent use.
type Gate struct{ gate *sqlgate.Gate }

// New returns the gate for a table, like sqlgate.New. Dialect may be omitted.
func New(t sqlgate.Table) (*Gate, error) {
	if t.Dialect != 0 && t.Dialect != sqlgate.Postgres {
		return nil, fmt.Errorf("pgxgate: Dialect is %v; set it to Postgres, or leave it unset", t.Dialect)
	}
	t.Dialect = sqlgate.Postgres
	g, err := sqlgate.New(t)
	if err != nil {
		return nil, err
	}
	return &Gate{g}, nil
}

var errNilTx = fmt.Errorf("pgxgate: %w: the pgx.Tx is nil", sqlgate.ErrNoTransaction)

// Admit checks the token against the row, stores the token as the row's fence, and keeps the row
// locked until the transaction ends. If tx is nil, Admit returns sqlgate.ErrNoTransaction. Other
// errors are the same as for [sqlgate.Gate.Update]. ctx controls the statements.
func (g *Gate) Admit(ctx context.Context, tx pgx.Tx, key any, token int64) error {
	if tx == nil {
		return errNilTx
	}
	return g.Update(ctx, tx, key, token, nil)
}

// AdmitOrInsert is like Admit, but for a table of fences, where a key may not have a row yet; see
// [sqlgate.Gate.AdmitOrInsert].
func (g *Gate) AdmitOrInsert(ctx context.Context, tx pgx.Tx, key any, token int64) error {
	if tx == nil {
		return errNilTx
	}
	return g.gate.AdmitOrInsertWith(ctx, connection{tx}, key, token)
}

// AdmitAll performs AdmitOrInsert for each lock name in tokens, which is the result of
// redlatch.Hold.Tokens. Call it before the transaction reads anything; see [sqlgate.Gate.AdmitAll].
func (g *Gate) AdmitAll(ctx context.Context, tx pgx.Tx, tokens map[string]int64) error {
	if tx == nil {
		return errNilTx
	}
	return g.gate.AdmitAllWith(ctx, connection{tx}, tokens)
}

// Update checks the token and sets columns of the row in one statement, inside or outside a
// transaction; see [sqlgate.Gate.Update]. ctx controls the statements.
func (g *Gate) Update(ctx context.Context, db DB, key any, token int64, set sqlgate.Values) error {
	return g.gate.UpdateWith(ctx, connection{db}, key, token, set)
}

// connection is the sqlgate.Driver of pgx.
type connection struct{ db DB }

func (c connection) Exec(ctx context.Context, query string, args []any) (int64, error) {
	tag, err := c.db.Exec(ctx, query, args...)
	return tag.RowsAffected(), err
}

// Scan reads the first row of a query into dest. The error needs no translation: pgx.ErrNoRows
// matches sql.ErrNoRows.
func (c connection) Scan(ctx context.Context, query string, args []any, dest ...any) error {
	return c.db.QueryRow(ctx, query, args...).Scan(dest...)
}
