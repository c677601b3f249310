// Package sqltx runs a database transaction under a lock, in one call. It takes the lock, begins
// the transaction, runs your work, commits, and only then releases the lock.
//
//	db := sqltx.New(sqlDB, nil)
//	accounts, err := sqltx.InRows[int64](client, "lock:account:",
//		sqlgate.Table{Dialect: sqlgate.Postgres, Name: "accounts"})
//	…
//	err = db.Run(ctx, accounts.Locker(from, to), func(ctx context.Context, tx *sql.Tx) error {
//		return transfer(ctx, tx, from, to, amount) // read and write with ctx and tx
//	})
//
// [New] is for database/sql. The modules adapters/pgxgate and adapters/gormgate have NewDB for pgx
// and GORM. [DB.Run] lists the three results of a call.
//
// # Which lock
//
// Run takes each kind of lock, and permits. For money and stock, take the locks of [InRows] or
// [InTable]. They are fenced, and Run lets the database check their tokens before the work. So a
// holder that has lost its lock can't overwrite the work of the next holder.
//
// One lock has one fence: all writers of a lock, in Go and in Java, must check their tokens in the
// same row. A client refuses a second fence for one prefix of lock names, but can't see the fences
// of other processes.
//
// # What is not guaranteed
//
//   - A lock without a fence can lose an update in two cases: the lock is lost, and the client has
//     not noticed that before the commit; or the connection breaks, and its COMMIT reaches the
//     database after the release. The client's log reports a lost lock, also if Run returns nil.
//   - On MySQL and MariaDB, a deadlock ends the transaction. Work that ignores that error goes on
//     outside the transaction. Statements such as TRUNCATE commit what came before them.
//   - A statement that hangs can keep its rows until the database ends it, and so can a process
//     that is paused. So set the database's [timeouts].
//   - A lock that the work itself takes is released before the commit. Give Run a multi-lock.
//
// [timeouts]: https://github.com/redlatch/redlatch/blob/main/docs/transactions.md
package sqltx
