// Package sqlgate provides a gate for rows in an SQL database. It rejects a write if the holder's
// fencing token is older than one that has already written the row. Package gate explains what
// gates are for.
//
// If your process takes the lock and runs the transaction, use package sqltx, which calls this
// gate. Call the gate yourself for a token from another process, or in a transaction that another
// library owns.
//
// # Overview
//
// The row has a column for the token of its last writer:
//
//	ALTER TABLE orders ADD COLUMN fence BIGINT NOT NULL DEFAULT 0
//
// and every writer goes through the gate:
//
//	orders, err := sqlgate.New(sqlgate.Table{Dialect: sqlgate.Postgres, Name: "orders"})
//	…
//	err = orders.Update(ctx, db, 1001, hold.Token(), sqlgate.Values{"state": "shipped"})
//	if err != nil {
//		return err // gate.ErrStale: the lock has passed to another holder, and nothing was written
//	}
//
// It works on a *sql.DB, a *sql.Conn and within a *sql.Tx. For changes that Values cannot express
// (balance = balance - 10, several tables, a DELETE), use a transaction that begins with Admit.
// Admit checks the token and keeps the row locked until the end of the transaction, which protects
// the statements after it. For GORM and for pgx without database/sql, use the modules
// adapters/gormgate and adapters/pgxgate.
//
// # In a transaction of your own
//
//  1. Begin the transaction after Lock, and end it before Unlock. Otherwise the transaction can see
//     the data as it was before the wait, or the next holder can read before the commit.
//  2. Admit all locks before the first read; see [Gate.AdmitAll]. Update does not protect earlier
//     reads, because the write of an earlier holder can arrive between the two.
//  3. Admit in the outermost transaction. A rollback to a savepoint undoes the admissions since
//     that savepoint, and the nested transactions of GORM and pgx are savepoints.
//  4. Begin and commit with context.WithoutCancel(ctx). When its context ends, a driver returns
//     from Commit at once, although the COMMIT is on its way.
//  5. Let the result of Commit decide. redlatch.Run can return ErrLost after a successful commit.
//     After a failed Commit, the data may have changed.
//  6. One lock has one fence. A fence in a row does not stop a holder that checks another table.
//
// # A table of fences
//
// If a lock guards several rows, rows that come and go, or rows with a composite key, keep the
// fences in a separate table, with a row for each lock. Pass that table to sqltx.InTable, or call
// AdmitAll on it (or AdmitOrInsert for a single lock). The lock's name is the key:
//
//	CREATE TABLE fences (id TEXT NOT NULL PRIMARY KEY, fence BIGINT NOT NULL DEFAULT 0) -- SQLite
//	CREATE TABLE fences (id TEXT PRIMARY KEY, fence BIGINT NOT NULL DEFAULT 0) -- Postgres
//	CREATE TABLE fences (id VARBINARY(767) PRIMARY KEY, fence BIGINT NOT NULL DEFAULT 0) -- MySQL
//
// On MySQL the key must be binary. The default collations map "link:aB3" and "link:Ab3" to the same
// row, which causes legitimate holders to be rejected. The key must also be the primary key,
// because MySQL locks the gaps of other indexes. Delete a row only when no holder of its lock can
// still be alive.
//
// Holders of different names do not cause each other to fail. MySQL has one exception: if the
// transaction that inserted a name rolls back, the transactions that wait for that name lock the
// gap around it. New names in that gap wait for them, and two such waiters can deadlock, even if
// they were waiting for different names of one AdmitAll. MySQL then rolls back one of the waiters,
// which can start again. Such waiters exist only after a holder has lost its lock. To rule this
// out, insert the row with fence 0 beforehand, for example together with the account.
//
// # What is guaranteed
//
// The check and the write are a single statement, regardless of the isolation level:
//
//	UPDATE orders SET fence = ?, state = ? WHERE id = ? AND fence <= ?
//
// The statement also checks the type of the fence. A second statement runs only if no row was
// changed. It reads the row to determine the result: *gate.StaleError with the newest token,
// ErrNoRow, or an error that says what is wrong with the table. Values are passed as arguments,
// never as SQL text. Names of tables and columns are checked and quoted. Because of the quoting, a
// name must match what the database stores: PostgreSQL stores names that were created without
// quotes in lower case.
//
// # What is not guaranteed
//
// A new row has no fence yet. Insert it with the token in its fence column, or with 0 where the
// insertion needs no lock; a unique key decides between two inserters. A deleted row no longer has
// a fence, so an insert by a late holder would bring it back. Where that matters, mark rows as
// deleted, or use a table of fences.
//
// A holder that is paused within its transaction keeps the row locked, and the next holder waits.
// The page on [transactions] lists the setting that aborts such a transaction, for each database.
//
// At an isolation level that works on a snapshot, the database may reject the statement because the
// row was changed in the meantime (PostgreSQL's 40001, SQLite's SQLITE_BUSY, a deadlock in any
// database). In that case nothing was written. The driver's error is available through errors.As.
// The caller that began the transaction has to restart it.
//
// If a transaction reads before Admit, MariaDB can return error 1020 instead of gate.ErrStale. The
// cause is innodb_snapshot_isolation, which is the default since MariaDB 11.6.2.
//
// # Databases
//
// The gate supports SQLite, PostgreSQL, MySQL and MariaDB. Other databases use the same dialects;
// the manual lists which ones we have [run].
//
// On MySQL, the table needs an engine that supports transactions, such as InnoDB. On MyISAM, Aria,
// MEMORY and the like, each admission within a transaction returns an error until you convert the
// table. Update with values is one statement, and works there too.
//
// The key column must be unique. With MySQL the driver may count the rows found or the rows changed
// (go-sql-driver's clientFoundRows). If it counts the rows changed, a second write of equal values
// costs three more statements.
//
// The fence column must be a 64-bit integer that is not null, because tokens have 16 digits. A
// DECIMAL(19) works too. With a shorter integer, a floating-point number or a text column, every
// call returns an error and admits nobody, even on MySQL without strict mode. To achieve this,
// Update and Admit on MySQL write only to a row whose fence has as many digits as the token. They
// first raise a shorter fence to the smallest such number. That costs three more statements, once
// for each row, and triggers see that write. Outside a transaction, a call that then fails leaves
// the raised fence in place.
//
// # Several rows
//
// AdmitAll and package sqltx admit up to 1024 rows of a table together, using about as many
// statements as for one row. The rows are locked in the order of their locks' names. If a row is
// missing or stale, or if the database rejects the statement, the gate falls back to one statement
// per row.
//
// The shared statement is used only for tables on which it behaves like individual statements. A
// gate inspects its table only once, so restart your services if you partition the table or replace
// it with a view.
//
//   - On PostgreSQL, each row takes its own statement if the table is a view or a foreign table,
//     has partitions, child tables or rules, or has a key of a domain type. A gate reads that from
//     the catalog, within a savepoint that also surrounds its first shared statement.
//   - On MySQL, the key needs a unique index of its own, the gate must be able to read the table's
//     definition, and a table of fences must have no AUTO_INCREMENT column. Otherwise, and for a
//     view, each row takes its own statement. New rows or equal tokens cost two more statements. A
//     gate remembers the index's name, so restart your services if you move the primary key to
//     another column, or they will lock the whole table.
//   - MySQL 8.4 rejects the prepared statement if the key's character set is ascii or latin1. With
//     go-sql-driver, interpolateParams=true avoids that.
//   - On SQLite, which has no round trips, each row takes its own statement.
//
// # Automatic timestamps on MySQL
//
// Admit leaves columns with ON UPDATE CURRENT_TIMESTAMP unchanged. Update with values does change
// such a column, and so do AdmitOrInsert and AdmitAll, so that old fences can be found by their
// timestamp.
//
// A gate finds these columns with one SHOW CREATE TABLE. Admit still changes a timestamp in these
// cases: the table is a view; the user lacks a permission on the whole table, or permission to
// update that column; the row has a zero date that strict mode rejects; or the column was added
// after the gate's first call.
//
// [run]: https://github.com/redlatch/redlatch/blob/main/docs/fencing.md#limits-of-the-databases
// [transactions]: https://github.com/redlatch/redlatch/blob/main/docs/transactions.md
package sqlgate
