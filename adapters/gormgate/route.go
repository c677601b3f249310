package gormgate

import (
	"database/sql"
	"reflect"

	"gorm.io/gorm"
)

// The plugins dbresolver and sharding replace a statement's connection in callbacks of these names.
const (
	resolverCallback = "gorm:db_resolver"
	shardingCallback = "gorm:sharding"
)

// route gives the statement the connection that the plugins choose for an update. Sharding comes
// last, because it wraps the connection that it finds.
func route(db *gorm.DB) {
	updates := db.Callback().Update()
	if resolve := updates.Get(resolverCallback); resolve != nil {
		reserved, _ := db.Statement.ConnPool.(*sql.Conn)
		resolve(db)
		// A caller that has a pool's last connection would wait in vain for a second connection.
		if reserved != nil && belongsTo(reserved, db.Statement.ConnPool) {
			db.Statement.ConnPool = reserved
		}
	}
	if shard := updates.Get(shardingCallback); shard != nil {
		shard(db)
	}
}

// belongsTo reads a private field, because sql.Conn has no method that returns its pool. If Go
// renames that field, Update takes a second connection, as GORM does. Always keeping the connection
// would not do: it may lead to a replica, or to a database without the table.
func belongsTo(conn *sql.Conn, pool gorm.ConnPool) bool {
	if prepared, ok := pool.(*gorm.PreparedStmtDB); ok {
		pool = prepared.ConnPool
	}
	owner := reflect.ValueOf(conn).Elem().FieldByName("db")
	return owner.Kind() == reflect.Pointer && owner.Equal(reflect.ValueOf(pool))
}

// forgetRoute undoes dbresolver's choice for an earlier query. dbresolver would keep that choice
// for a table that it does not manage.
func forgetRoute(db *gorm.DB) {
	switch db.Statement.ConnPool.(type) {
	case gorm.TxCommitter, *sql.Conn:
		return
	}
	if db.Callback().Update().Get(resolverCallback) != nil {
		db.Statement.ConnPool = db.ConnPool
	}
}
