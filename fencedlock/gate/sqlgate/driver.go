package sqlgate

import (
	"context"
	"database/sql"
	"fmt"
)

// DB is where the statements go: a *sql.DB, *sql.Conn or *sql.Tx.
type DB interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

var _, _, _ DB = (*sql.DB)(nil), (*sql.Conn)(nil), (*sql.Tx)(nil)

// Driver sends the gate's statements through a library that can't be a DB. Only adapters need it,
// such as adapters/gormgate and adapters/pgxgate.
type Driver interface {
	// Exec runs a statement, and returns how many rows it has affected.
	Exec(ctx context.Context, query string, args []any) (int64, error)
	// Scan reads the first row of a query into dest. Without a row, its error matches
	// sql.ErrNoRows.
	Scan(ctx context.Context, query string, args []any, dest ...any) error
}

// Condition is an adapter's further condition on a row. It gets the arguments that a statement has
// so far. It returns an SQL expression whose placeholders follow those arguments, and the arguments
// with its own appended. It is called for each statement.
type Condition func(args []any) (expression string, allArgs []any, err error)

// appendTo adds the condition, which may be nil, to a statement that ends with its WHERE clause.
func (c Condition) appendTo(query string, args []any) (string, []any, error) {
	if c == nil {
		return query, args, nil
	}
	expression, args, err := c(args)
	if err != nil {
		return "", nil, fmt.Errorf("sqlgate: build the condition: %w", err)
	}
	// Without the parentheses, an OR in the expression would bypass the key and the fence.
	return query + " AND (" + expression + ")", args, nil
}

// standard is the Driver of database/sql.
type standard struct{ db DB }

func (s standard) Exec(ctx context.Context, query string, args []any) (int64, error) {
	result, err := s.db.ExecContext(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	affected, err := result.RowsAffected()
	if err != nil {
		return 0, fmt.Errorf("the driver does not report whether it was written, which the gate needs: %w", err)
	}
	return affected, nil
}

func (s standard) Scan(ctx context.Context, query string, args []any, dest ...any) error {
	return s.db.QueryRowContext(ctx, query, args...).Scan(dest...)
}
