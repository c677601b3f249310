package sqltx

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
)

// finalAnswerTimeout is how long Run waits for an answer of the database on which no lock depends.
const finalAnswerTimeout = time.Second

var errNoAnswer = errors.New("the database has not answered, and both the hold and the context have ended")

// commit commits the transaction, and sets the call's last stage.
func (c *runCall[Tx]) commit(hold *redlatch.Hold, tx Transaction[Tx]) error {
	err := awaitCommit(c.caller, hold, inBackground(tx.Commit))
	if err == nil {
		c.stage = committed
		return nil
	}
	if errors.Is(err, sql.ErrTxDone) {
		c.stage, c.doubtReason = inDoubt, endedByWorkReason
	} else if !provesRollback(sqlState(err)) {
		c.stage, c.doubtReason = inDoubt, "commit: "+err.Error()
	}
	return fmt.Errorf("sqltx: commit: %w", err)
}

// awaitCommit waits for the database's answer to the commit, until both the hold and the caller's
// context have ended. While the hold lasts, a release would let the next holder read before the
// commit. While the caller waits, the answer can save the caller from ErrMaybeCommitted.
func awaitCommit(caller context.Context, hold *redlatch.Hold, answer <-chan error) error {
	for _, ended := range []<-chan struct{}{caller.Done(), hold.Lost()} {
		select {
		case err := <-answer:
			return err
		case <-ended:
		}
	}
	return awaitBriefly(answer)
}

// provesRollback reports whether a commit that has failed with this SQLSTATE is certainly undone.
// Class 23 is a violated constraint. Class 40 is a rollback, but 40003 is "completion unknown".
func provesRollback(state string) bool {
	return strings.HasPrefix(state, "23") || strings.HasPrefix(state, "40") && state != "40003"
}

// sqlState returns the SQLSTATE of an error, or "". PostgreSQL's drivers have a method for it.
// MySQL's driver has a field, whose type this module can't name without depending on the driver.
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	if value := reflect.Indirect(reflect.ValueOf(err)); value.Kind() == reflect.Struct {
		if field := value.FieldByName("SQLState"); field.IsValid() {
			state, _ := reflect.TypeAssert[[5]byte](field)
			return string(state[:])
		}
	}
	return ""
}

// inBackground runs a call of the driver that no context can end, as with MySQL's commit. If Run
// stops waiting, the goroutine ends with the driver's connection.
func inBackground(f func() error) <-chan error {
	answer := make(chan error, 1)
	go func() { answer <- f() }()
	return answer
}

func awaitBriefly(answer <-chan error) error {
	select {
	case err := <-answer:
		return err
	case <-time.After(finalAnswerTimeout):
		return errNoAnswer
	}
}
