package sqlgate

import (
	"context"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestOnlyANumberOutOfRangeBlamesTheColumn(t *testing.T) {
	g, err := New(Table{Dialect: MySQL, Name: "orders"})
	require.NoError(t, err)
	raise := func(cause error) string {
		err := g.raiseFence(t.Context(), scripted{write: cause}, 1, 1e15, true)
		require.ErrorIs(t, err, cause)
		return err.Error()
	}
	require.NotContains(t, raise(context.DeadlineExceeded), "BIGINT")
	require.NotContains(t, raise(&mySQLError{errLockWaitTimeout}), "BIGINT")
	require.Contains(t, raise(errors.New("Out of range value for column 'fence' at row 1")), "BIGINT")
}

func TestErrorOfADatabaseCarriesNoControlCharacter(t *testing.T) {
	cause := errors.New("invalid input syntax for type bigint: \"1\n\x1b[31m\"")
	for _, dialect := range []Dialect{SQLite, Postgres, MySQL} {
		g, err := New(Table{Dialect: dialect, Name: "orders"})
		require.NoError(t, err)
		both := scripted{write: cause, read: cause}
		for _, err := range []error{
			g.UpdateWith(t.Context(), both, 1, 7, nil),
			g.UpdateWith(t.Context(), scripted{read: cause}, 1, 7, nil),
			g.AdmitOrInsertWith(t.Context(), scripted{read: cause}, 1, 7),
			g.AdmitAllWith(t.Context(), both, map[string]int64{"a": 7, "b": 7}),
			g.raiseFence(t.Context(), both, 1, 1e15, true),
		} {
			require.ErrorIs(t, err, cause)
			require.ErrorContains(t, err, `1\n\x1b[31m`)
			require.NotRegexp(t, `[\x00-\x1f]`, err.Error())
		}
	}
}

func TestErrorOfADatabaseIsClippedAndKeepsItsEnd(t *testing.T) {
	g, err := New(Table{Dialect: Postgres, Name: "orders"})
	require.NoError(t, err)
	for _, character := range []string{"k", "订", "\x00", "\xff"} {
		key := strings.Repeat(character, 20_000)
		cause := errors.New(`invalid input syntax for type bigint: "` + key + `" (SQLSTATE 22P02)`)
		err := g.UpdateWith(t.Context(), scripted{write: cause}, key, 7, nil)
		require.ErrorIs(t, err, cause)
		require.Less(t, len(err.Error()), 3000)
		require.True(t, utf8.ValidString(err.Error()))
		require.Regexp(t, `invalid input syntax.*….*\(SQLSTATE 22P02\)`, err.Error())
	}
}

func TestErrorOfAnInvalidNameIsClipped(t *testing.T) {
	long := strings.Repeat("k", 60_000) + ","
	_, err := New(Table{Dialect: Postgres, Name: long, Key: long, Fence: long})
	require.ErrorContains(t, err, "is invalid")
	require.Less(t, len(err.Error()), 2000)
}
