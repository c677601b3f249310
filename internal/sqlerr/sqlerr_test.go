package sqlerr

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// mySQLError has the fields of go-sql-driver's error.
type mySQLError struct {
	Number   uint16
	SQLState [5]byte
}

func (*mySQLError) Error() string { return "Error 1064: a text that misleads" }

type postgresError struct{ error }

func (postgresError) SQLState() string { return "40P01" }

func TestCodesComeFromFieldsAndNeverFromText(t *testing.T) {
	deadlock := &mySQLError{1213, [5]byte([]byte("40001"))}
	for _, err := range []error{deadlock, fmt.Errorf("write: %w", deadlock), errors.Join(errors.New("other"), deadlock)} {
		require.Equal(t, 1213, MySQLNumber(err))
		require.Equal(t, "40001", State(err))
	}
	for _, err := range []error{nil, errors.New(deadlock.Error()), (*mySQLError)(nil), struct{ *mySQLError }{}} {
		require.Zero(t, MySQLNumber(err))
		require.Empty(t, State(err))
	}
	require.Equal(t, "40P01", State(fmt.Errorf("write: %w", postgresError{errors.New("deadlock")})))
}
