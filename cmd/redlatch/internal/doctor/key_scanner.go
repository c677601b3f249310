package doctor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

const (
	// commandPause is how long a scanner pauses per command sent, which limits the load on a master
	// to 2000 commands a second.
	commandPause = 500 * time.Microsecond
	// pagePause is how long a scanner pauses after each page of SCAN.
	pagePause = 5 * time.Millisecond
	// shortestLook is how long a comparison runs before it may end early. All masters need time to
	// reply. Also, two services may use different keys, and the comparison should see both keys.
	shortestLook = time.Second
	// listShare limits the load from CLIENT LIST. The pause before the next CLIENT LIST is the
	// duration of the last call multiplied by listShare.
	listShare = 100
	// fieldsRead limits how many fields of a hash are read, because the hash may be large
	// application data.
	fieldsRead = "8"
)

// keyScanner polls the candidate keys in all databases of one master, and uses SCAN to find more
// candidates. It needs a dedicated connection, because it sends SELECT.
type keyScanner struct {
	*comparison
	node *topology.Node
	conn rueidis.DedicatedClient

	selected  int
	databases []int          // the databases to scan, the configured one first
	tried     map[int]bool   // databases for which SELECT was tried
	muted     map[place]bool // unreadable keys and other data; skipped, to keep errors out of the server's statistics
	numbers   map[place]bool // keys that can be a semaphore or a latch
	sent      int            // commands since the last pause

	scanAt int // the index in databases that SCAN has reached
	cursor uint64
	passed bool // all keys have been scanned at least once

	unknown    map[place]Sighting // holders to classify with the next CLIENT LIST
	told       map[string]bool    // holders already classified as Go or Java, by key, database and client id
	released   int                // how many candidates had been released at the last CLIENT LIST
	nextList   time.Time
	nextSpaces time.Time

	others otherLocks
}

// run calls round repeatedly, until length has passed or the verdict is known. It completes at
// least one round.
func (k *keyScanner) run(ctx context.Context, length time.Duration) error {
	conn, release, err := k.node.Dedicate(ctx)
	if err != nil {
		return err
	}
	defer release()
	defer conn.Close() // after SELECT, the connection must not return to the pool
	k.conn, k.selected, k.databases = conn, k.Config.Database, []int{k.Config.Database}
	k.tried, k.muted = map[int]bool{k.Config.Database: true}, make(map[place]bool)
	k.unknown, k.told, k.numbers = make(map[place]Sighting), make(map[string]bool), make(map[place]bool)
	k.others.noLock = make(map[place]bool)
	k.listClients(ctx)
	defer k.finish(ctx)
	for began := time.Now(); ; {
		candidates, released, known := k.progress()
		if known && time.Since(began) >= shortestLook {
			return nil
		}
		if (len(k.unknown) > 0 || released > k.released) && time.Now().After(k.nextList) {
			k.released = released // the releasing service may have connected since the last CLIENT LIST
			k.listClients(ctx)
		}
		if err := k.round(ctx, candidates); err != nil || time.Since(began) >= length {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pagePause + time.Duration(k.sent)*commandPause):
			k.sent = 0
		}
	}
}

// finish classifies the remaining holders, and warns if the scan did not reach all keys.
func (k *keyScanner) finish(ctx context.Context) {
	if len(k.unknown) > 0 || len(k.others.held) > 0 {
		k.listClients(ctx)
	}
	k.reportOthers()
	if !k.passed {
		k.gap(k.node.Address(), "Not all keys were scanned in time, so a lock with a prefix may be missed. Use a longer --for.")
	}
}

// round does one step of the search. It reads the candidate keys in each database, scans one page
// of keys for new candidates, and samples a few locks with other names.
func (k *keyScanner) round(ctx context.Context, candidates []string) error {
	if err := k.findDatabases(ctx); err != nil {
		return err
	}
	candidates = slices.DeleteFunc(candidates, func(key string) bool { return k.Topology.Master(key) != k.node })
	for _, db := range k.databases {
		if err := k.read(ctx, db, candidates); err != nil {
			return err
		}
	}
	var next rueidis.ScanEntry
	if err := k.one(ctx, k.databases[k.scanAt], locks.ScanPage(&next, k.cursor, "MATCH", "*"+locks.Literal(k.wanted.part)+"*")); err != nil {
		return locks.Explained(err)
	}
	for _, key := range next.Elements {
		k.consider(key)
	}
	if k.cursor = next.Cursor; k.cursor == 0 {
		k.scanAt = (k.scanAt + 1) % len(k.databases)
	}
	if k.cursor == 0 && k.scanAt == 0 && !k.passed {
		k.passed = true
		k.scanned()
	}
	return k.sampleOthers(ctx)
}

// findDatabases adds the databases that INFO keyspace lists. It asks at most once a second.
func (k *keyScanner) findDatabases(ctx context.Context) error {
	if time.Now().Before(k.nextSpaces) {
		return nil
	}
	k.nextSpaces = time.Now().Add(time.Second)
	var spaces layout.Info
	if err := k.Ask(ctx, k.node, locks.Into(&spaces, locks.AsInfo, "INFO", "keyspace")); err != nil {
		return err
	}
	for name := range spaces.Fields {
		if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil {
			k.admit(ctx, db)
		}
	}
	return nil
}

// admit adds db to the databases to scan. If SELECT fails for db, admit records a warning instead.
func (k *keyScanner) admit(ctx context.Context, db int) {
	if k.tried[db] {
		return
	}
	k.tried[db] = true
	if _, err := k.in(ctx, db); err != nil {
		k.gap(k.node.Address(), fmt.Sprintf("Database %d could not be scanned: %v", db, err))
		return
	}
	k.databases = append(k.databases, db)
}

// read records the holders of the keys in one database.
func (k *keyScanner) read(ctx context.Context, db int, keys []string) error {
	if err := k.readCounters(ctx, db, keys); err != nil {
		return err
	}
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return k.muted[place{key, db}] || k.numbers[place{key, db}] })
	if len(keys) == 0 {
		return nil
	}
	results, err := k.someFields(ctx, db, keys)
	if err != nil {
		return err
	}
	for i, result := range results {
		at := place{keys[i], db}
		some, err := result.AsStrSlice()
		switch said := reply.FromError(err); {
		case err == nil && locks.FieldsOfLock(some):
			k.holders(at, some)
		case err == nil || said.Kind == reply.WrongType:
			k.otherData(ctx, at)
		case said.KeyForbidden():
			k.muted[at] = true
			k.gap("", "This user is not allowed to read all matching keys, so a lock with a different prefix may be missed.")
		case !isRedirect(err):
			return locks.Explained(err)
		}
	}
	return nil
}

// someFields sends HRANDFIELD for each key, and returns the replies. Each reply has up to
// fieldsRead field names.
func (k *keyScanner) someFields(ctx context.Context, db int, keys []string) ([]rueidis.RedisResult, error) {
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = []string{"HRANDFIELD", key, fieldsRead}
	}
	return k.in(ctx, db, commands...)
}

// readCounters calls readCounter for each key that is known to hold an integer.
func (k *keyScanner) readCounters(ctx context.Context, db int, keys []string) error {
	for _, key := range keys {
		if at := (place{key, db}); k.numbers[at] && !k.muted[at] {
			if err := k.readCounter(ctx, at); err != nil && !isRedirect(err) {
				return locks.Explained(err)
			}
		}
	}
	return nil
}

// isRedirect reports whether err is MOVED or ASK. The scanner of another master covers the key
// then.
func isRedirect(err error) bool {
	kind := reply.FromError(err).Kind
	return kind == reply.Moved || kind == reply.Ask
}

// holders records the owners that a lock's hash fields name. An owner with a Redlatch thread id
// counts as Go. listClients classifies the other owners later.
func (k *keyScanner) holders(at place, fields []string) {
	for _, field := range fields {
		switch owner, grouped := locks.OwnerIn(field); {
		case owner == "":
		case locks.OfRedlatch(owner):
			k.see(Sighting{place: at, By: ByGo, Owner: owner})
		case !k.told[fmt.Sprint(at, locks.ClientID(owner))]:
			k.unknown[at] = Sighting{place: at, Owner: owner, grouped: grouped}
		}
	}
}

// otherData classifies a key that is not a Redisson lock: an integer, another library's lock, or
// application data.
func (k *keyScanner) otherData(ctx context.Context, at place) {
	ask := func(q locks.Query) error { return k.one(ctx, at.Database, q) }
	value := locks.BeginningOf(at.Key, ask)
	var left locks.Millis
	if ask(locks.Into(&left, locks.AsTTL, "PTTL", at.Key)) != nil || left == 0 { // the key is gone, but may come back as a lock
		return
	}
	if _, k.numbers[at] = locks.CounterValue(value); k.numbers[at] {
		_ = k.readCounter(ctx, at) // read now, in case this is the last round; the next round reports errors
		return
	}
	k.muted[at] = true
	switch protocol := locks.ProtocolOf(value, left); {
	case protocol != "": // a UUID may also be application data, so the match can be weak
		k.see(Sighting{place: at, By: ByOtherProtocol, Protocol: protocol, weak: protocol == locks.SpringIntegration && at != k.own()})
	case at == k.own():
		k.see(Sighting{place: at, By: ByData})
	}
}

// listClients reads CLIENT LIST for two purposes. First, it finds the databases that clients use.
// INFO keyspace can miss such a database, because the database may be empty between two short
// holds. Second, it decides whether each unknown holder is a Go or a Java client. The thread id
// alone does not show that.
func (k *keyScanner) listClients(ctx context.Context) {
	began := time.Now()
	clients, err := k.ClientsOf(ctx, k.node, 0)
	k.nextList = time.Now().Add(max(time.Second/2, min(time.Since(began)*listShare, 10*time.Second)))
	if err != nil {
		k.gap(k.node.Address(), "Cannot identify the clients because the server rejected CLIENT LIST: "+err.Error())
	}
	for db := range clients.Uses {
		k.admit(ctx, db)
	}
	for at, s := range k.unknown {
		_, named := clients.Named[locks.ClientID(s.Owner)]
		switch use := clients.Uses[at.Database]; {
		case named:
			s.By = ByGo
		case clients.Complete && use.Java && !use.DisguisedGo && (!s.Counter || !clients.AnyOfRedlatch()):
			s.By = ByJava
		case s.Counter: // see readCounter
			continue
		default:
			s.By = ByUnknown
		}
		k.told[fmt.Sprint(at, locks.ClientID(s.Owner))] = true
		k.see(s)
	}
	clear(k.unknown)
	k.others.clients = clients
}

// one runs a single query in database db, and stores the reply in the query's variable.
func (k *keyScanner) one(ctx context.Context, db int, q locks.Query) error {
	results, err := k.in(ctx, db, q.Words)
	if err != nil {
		return err
	}
	return q.Take(results[0])
}

// in sends the commands to database db in one pipeline, and returns their replies.
func (k *keyScanner) in(ctx context.Context, db int, commands ...[]string) ([]rueidis.RedisResult, error) {
	ctx, cancel := context.WithTimeout(ctx, k.Config.Timeout)
	defer cancel()
	changes := db != k.selected
	if changes {
		commands = append([][]string{{"SELECT", strconv.Itoa(db)}}, commands...)
	}
	pipeline := make([]rueidis.Completed, len(commands))
	for i, words := range commands {
		pipeline[i] = k.conn.B().Arbitrary(words...).Build()
	}
	k.sent += len(pipeline)
	results := k.conn.DoMulti(ctx, pipeline...)
	if len(results) > 0 && conn.IsTimeout(results[0].Error()) {
		return nil, fmt.Errorf("no answer within %v: %w", k.Config.Timeout, results[0].Error())
	}
	if !changes {
		return results, nil
	}
	if err := results[0].Error(); err != nil { // SELECT failed, so the other replies are from the wrong database
		return nil, err
	}
	k.selected = db
	return results[1:], nil
}
