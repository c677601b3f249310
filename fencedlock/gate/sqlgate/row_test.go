package sqlgate

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongKeyIsCutBetweenCharacters(t *testing.T) {
	require.Contains(t, new(Gate).row("x"+strings.Repeat("订", 40)), "订…]")
}

// scripted is a Driver that gives the same answers to all statements.
type scripted struct {
	affected      int64
	write, read   error
	count, stored int64 // a stored fence of 0 is null
}

func (s scripted) Exec(context.Context, string, []any) (int64, error) { return s.affected, s.write }

func (s scripted) Scan(_ context.Context, _ string, _ []any, dest ...any) error {
	for _, d := range dest {
		switch d := d.(type) {
		case *int64:
			*d = s.count
		case *sql.NullInt64:
			*d = sql.NullInt64{Int64: s.stored, Valid: s.stored != 0}
		case *sql.NullBool:
			*d = sql.NullBool{Bool: true, Valid: true}
		}
	}
	return s.read
}

func TestEachErrorQuotesTheKey(t *testing.T) {
	const key, token = "a\nb\x1b[31m", 7
	broken := errors.New("broken")
	g, err := New(Table{Dialect: SQLite, Name: "orders"})
	require.NoError(t, err)
	for name, db := range map[string]scripted{
		"failed write": {write: broken},
		"failed read":  {read: broken},
		"no row":       {read: sql.ErrNoRows},
		"two rows":     {affected: 2, count: 2},
		"null fence":   {count: 1},
		"stale":        {count: 1, stored: token + 1},
		"never there":  {stored: token - 1},
	} {
		const quoted = `"orders[id=a\nb\x1b[31m]"`
		require.ErrorContains(t, g.UpdateWith(t.Context(), db, key, token, nil), quoted, name)
		require.ErrorContains(t, g.AdmitOrInsertWith(t.Context(), db, key, token), quoted, name)
	}
}
