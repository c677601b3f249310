package sqltx_test

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/sqltx"
)

// The client comes from redlatch.Open. The database has this table:
//
//	CREATE TABLE stock (item TEXT PRIMARY KEY, pieces INT NOT NULL, fence BIGINT NOT NULL DEFAULT 0)
var (
	client *redlatch.Client
	sqlDB  *sql.DB
)

func ExampleDB_Run() {
	db := sqltx.New(sqlDB, nil)
	stock, err := sqltx.InRows[string](client, "lock:stock:", sqlgate.Table{Dialect: sqlgate.Postgres, Name: "stock", Key: "item"})
	if err != nil {
		log.Print(err)
		return
	}

	err = db.Run(context.Background(), stock.Locker("lamp"), func(ctx context.Context, tx *sql.Tx) error {
		var pieces int
		if err := tx.QueryRowContext(ctx, "SELECT pieces FROM stock WHERE item = 'lamp'").Scan(&pieces); err != nil {
			return err
		}
		if pieces == 0 {
			return errors.New("sold out")
		}
		_, err := tx.ExecContext(ctx, "UPDATE stock SET pieces = $1 WHERE item = 'lamp'", pieces-1)
		return err
	}, redlatch.WithWait(5*time.Second))
	switch {
	case err == nil:
		log.Print("sold")
	case errors.Is(err, sqltx.ErrMaybeCommitted):
		log.Print("look at the stock before you try again: ", err)
	default:
		log.Print("not sold: ", err)
	}
}
