package sqlgate

import (
	"database/sql/driver"
	"encoding/hex"
	"fmt"
	"math/bits"
	"reflect"
	"strconv"
	"strings"
)

// In these statements, {claims} is the table w(k, token, n) of a batch, where n is the position.
// Each statement looks the rows up in that order, which is the order of Java's single statements.
// A list with IN would lock the rows in the order of the index, in which 9 precedes 10.
//
// {claims} reads no row of the key's column. That read gives k the column's type and collation, so
// k finds the row that an argument would find.
const (
	// The subquery locks the rows, and then all of them are written, or none. FOR UPDATE would also
	// block inserts that refer to these rows. ANY rules out a hash join, whose scan would conflict
	// with all other writers at SERIALIZABLE.
	postgresUpdate = "UPDATE {table} u SET {fence} = l.token FROM (" +
		"SELECT w.k, w.token, bool_and((CAST(r.{fence} AS BIGINT) <= w.token AND {exact}) IS TRUE) OVER () AS admits " +
		"FROM {claims} LEFT JOIN LATERAL (SELECT s.{fence} FROM {table} s WHERE s.{key} = w.k FOR NO KEY UPDATE) r ON true" +
		") l WHERE u.{key} = ANY (ARRAY[l.k]) AND l.admits"

	postgresUpsert = "WITH written AS (" +
		"INSERT INTO {table} AS r ({key}, {fence}) SELECT w.k, w.token FROM {claims} ORDER BY w.n " +
		"ON CONFLICT ({key}) DO UPDATE SET {fence} = excluded.{fence} WHERE r.{fence} <= excluded.{fence} " +
		"RETURNING {exact} AS exact" +
		") SELECT COUNT(*), COUNT(CASE WHEN exact THEN 1 END) FROM written"

	// The subquery locks all rows before the first trigger can fix the snapshot. At READ COMMITTED,
	// the update alone would free the rows that it leaves out. HAVING drops a key of several rows,
	// which could make up for a stale row in the count. The caller appends a comparison.
	mySQLUpdate = "UPDATE (" +
		"SELECT w.k, w.token FROM {claims} STRAIGHT_JOIN {table} s {index} ON s.{key} = w.k WHERE w.token > 0 " +
		"GROUP BY w.n, w.k, w.token HAVING COUNT(*) = 1 FOR UPDATE" +
		") l STRAIGHT_JOIN {table} r {index} ON r.{key} = l.k SET r.{fence} = l.token{stamps} " +
		"WHERE r.{fence} <= l.token AND {exact} AND r.{fence}"

	mySQLUpsert = "INSERT INTO {table} ({key}, {fence}) SELECT w.k, w.token FROM {claims} WHERE w.token > 0 ORDER BY w.n " +
		"ON DUPLICATE KEY UPDATE {table}.{fence} = GREATEST({table}.{fence}, w.token)"

	mySQLCount = "SELECT COUNT(*), COUNT(CASE WHEN r.{fence} = w.token AND {exact} THEN 1 END) " +
		"FROM {claims} LEFT JOIN {table} r {index} ON r.{key} = w.k WHERE w.token > 0 FOR UPDATE"
)

// postgresSuitsBatches reports whether the shared statements behave like single ones on the table
// $1 with the key $2. They do on an ordinary table, but not on these:
//
//   - With partitions or child tables, the planner can't see the keys, and locks every partition.
//   - Through a view, the subquery also locks the rows that the view joins.
//   - A rule repeats or replaces the statement, and a foreign table locks in its own way.
//   - A key of a domain type is cast to that domain, whose constraint then fails the statement. A
//     single statement compares with the base type, and finds no row.
const postgresSuitsBatches = "SELECT c.relkind = 'r' AND NOT c.relhassubclass AND NOT c.relhasrules AND NOT EXISTS (" +
	"SELECT 1 FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid " +
	"WHERE a.attrelid = c.oid AND a.attname = CAST($2 AS TEXT) AND t.typtype = 'd'" +
	") FROM pg_catalog.pg_class c WHERE c.oid = CAST(CAST($1 AS TEXT) AS regclass)"

// statements has what the statements of one batch are made of. Keys and tokens are only in args.
type statements struct {
	batch []claim
	args  []any
	parts []string // pairs of a name in braces and its text
}

func (s statements) text(template string) string {
	for i := 0; i < len(s.parts); i += 2 {
		template = strings.ReplaceAll(template, s.parts[i], s.parts[i+1])
	}
	return template
}

// parts returns the parts that all dialects have. {claims} is first, because its text has others.
func (t Table) parts(claims string) []string {
	d := t.Dialect
	return []string{
		"{claims}", claims, "{exact}", d.exact("r.{fence}"),
		"{table}", d.quote(t.Name), "{key}", d.quote(t.Key), "{fence}", d.quote(t.Fence),
	}
}

var arrayEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// postgresStatements sends the keys and the tokens as the texts of two arrays, which each driver
// can do. It returns false if a key has no such text.
func (t Table) postgresStatements(batch []claim) (statements, bool) {
	keys, tokens := make([]string, len(batch)), make([]string, len(batch))
	for i, c := range batch {
		var text string
		switch key := driverValue(c.Key).(type) {
		case string, int64, uint64:
			text = fmt.Sprint(key)
		case []byte:
			text = `\x` + hex.EncodeToString(key)
		default:
			return statements{}, false
		}
		keys[i], tokens[i] = `"`+arrayEscaper.Replace(text)+`"`, strconv.FormatInt(c.Token, 10)
	}
	const claims = "unnest(COALESCE($1, ARRAY(SELECT s.{key} FROM {table} s WHERE false)), CAST($2 AS BIGINT[])) " +
		"WITH ORDINALITY w(k, token, n)"
	args := []any{"{" + strings.Join(keys, ",") + "}", "{" + strings.Join(tokens, ",") + "}"}
	return statements{batch, args, t.parts(claims)}, true
}

// mySQLStatements sends each key and token as an argument. Claims with the token 0 fill the batch
// up to a power of two, because GORM's PrepareStmt keeps a prepared statement for each text.
func (t Table) mySQLStatements(batch []claim, known *definition) statements {
	size := 1 << bits.Len(uint(len(batch)-1))
	args := make([]any, 0, 2*size)
	var claims strings.Builder
	claims.WriteString("(SELECT s.{key} k, 0 token, 0 n FROM {table} s WHERE FALSE")
	for n := range size {
		c := claim{Key: batch[0].Key}
		if n < len(batch) {
			c = batch[n]
		}
		key := "?"
		if _, binary := driverValue(c.Key).([]byte); binary { // the driver sends bytes as a text
			key = "CAST(? AS BINARY)"
		}
		claims.WriteString(" UNION ALL SELECT " + key + ", CAST(? AS SIGNED), " + strconv.Itoa(n))
		args = append(args, c.Key, c.Token)
	}
	claims.WriteString(") w")
	return statements{batch, args, append(t.parts(claims.String()),
		"{index}", "FORCE INDEX (`"+known.keyIndex+"`)", "{stamps}", known.keepStamps("r."))}
}

// driverValue returns what a driver would send for a key, or nil if only the driver knows that.
func driverValue(key any) any {
	if value, err := driver.DefaultParameterConverter.ConvertValue(key); err == nil {
		return value
	}
	if _, converts := key.(driver.Valuer); !converts && reflect.ValueOf(key).CanUint() {
		return reflect.ValueOf(key).Uint() // 2^63 or more
	}
	return nil
}
