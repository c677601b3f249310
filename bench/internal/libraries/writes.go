package libraries

// The clients of Library.Writes. All send the same statements, and differ in how they lock.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/bench/internal/writes"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/internal/launch/javaagent"
	"github.com/redlatch/redlatch/sqltx"
)

var inTableLibrary = &Library{
	Name:   "intable",
	About:  "Redlatch, with its fences in a table of their own",
	Writes: writersOf(redlatchWriter(sqltx.InTable[int64], writes.FencePrefix, "fences")),
}

var forUpdateLibrary = &Library{
	Name:   "forupdate",
	About:  "SELECT … FOR UPDATE, without Redis",
	Writes: writersOf(forUpdateWriter),
}

// writer is one client of a library. write locks the rows, commits the work, and unlocks.
type writer struct {
	write func(ctx context.Context, work writes.Statements, keys []int64) error
	close func() error
}

// writerOpener connects a library, whose transactions use the pool.
type writerOpener func(ctx context.Context, s Servers, pool writes.Pool) (writer, error)

// writers are clients that each have their own pool, as the pods of a service do.
type writers struct {
	clients []writer
	pools   []writes.Pool
}

func writersOf(open writerOpener) Opener {
	return func(ctx context.Context, s Servers, clients int) (Client, error) {
		opened := &writers{}
		for range clients {
			if err := opened.add(ctx, s, open); err != nil {
				return nil, errors.Join(err, opened.Close(ctx))
			}
		}
		return checkedWrites{opened, s.SQL.Database}, nil
	}
}

func (w *writers) add(ctx context.Context, s Servers, open writerOpener) error {
	pool, err := s.SQL.Open(ctx)
	if err != nil {
		return err
	}
	w.pools = append(w.pools, pool)
	c, err := open(ctx, s, pool)
	if err == nil {
		w.clients = append(w.clients, c)
	}
	return err
}

func (w *writers) Run(ctx context.Context, load Load) (Outcome, error) {
	work, keys := writes.StatementsFor(load.Names), make([]int64, load.Among)
	for i := range keys {
		keys[i] = int64(i)
	}
	var sections []section
	for _, c := range slices.Repeat(w.clients, load.Callers) {
		sections = append(sections, func(ctx context.Context) error {
			return c.write(ctx, work, draw(keys, load.Names))
		})
	}
	return run(ctx, sections, load.Time)
}

func (w *writers) Close(context.Context) (err error) {
	for _, c := range w.clients {
		err = errors.Join(err, c.close())
	}
	for _, pool := range w.pools {
		err = errors.Join(err, pool.Close())
	}
	return err
}

// checkedWrites fails a load unless the database has committed the whole work of each section.
type checkedWrites struct {
	Client
	database writes.Database
}

func (c checkedWrites) Run(ctx context.Context, load Load) (Outcome, error) {
	before, err := c.database.Committed(ctx)
	if err != nil {
		return Outcome{}, err
	}
	o, err := c.Client.Run(ctx, load)
	if err != nil {
		return o, err
	}
	after, err := c.database.Committed(ctx)
	done := writes.Done{Writes: after.Writes - before.Writes, Pieces: after.Pieces - before.Pieces}
	if err == nil && done != (writes.Done{Writes: o.Sections, Pieces: o.Sections * load.Names}) {
		err = fmt.Errorf("%d sections of %d rows have committed %+v", o.Sections, load.Names, done)
	}
	return o, err
}

// fencesOpener is sqltx.InRows or sqltx.InTable.
type fencesOpener func(*redlatch.Client, string, sqlgate.Table) (*sqltx.Fences[int64], error)

func redlatchWriter(open fencesOpener, prefix, table string) writerOpener {
	return func(ctx context.Context, s Servers, pool writes.Pool) (writer, error) {
		c, err := openRedlatch(ctx, s, config.Config{})
		if err != nil {
			return writer{}, err
		}
		fences, err := open(c, prefix, sqlgate.Table{Dialect: s.SQL.Database.Dialect, Name: table})
		if err != nil {
			return writer{}, errors.Join(err, c.Close())
		}
		write := func(ctx context.Context, work writes.Statements, keys []int64) error {
			return pool.RunLocked(ctx, fences.Locker(keys...), work.On(keys))
		}
		return writer{write, c.Close}, nil
	}
}

func forUpdateWriter(_ context.Context, _ Servers, pool writes.Pool) (writer, error) {
	write := func(ctx context.Context, work writes.Statements, keys []int64) error {
		return pool.Transact(ctx, work.ForUpdate().On(keys))
	}
	return writer{write, func() error { return nil }}, nil
}

// rueidislockWriter takes the locks one by one, because rueidislock has no multi-lock. Each lock's
// context is made of the one before. So the work ends with any of the locks, and the first unlock
// starts all releases at once.
func rueidislockWriter(_ context.Context, s Servers, pool writes.Pool) (writer, error) {
	locks, err := newRueidisLocker(rueidis.ClientOption{InitAddress: []string{s.Master}, ForceSingleClient: true})
	write := func(ctx context.Context, work writes.Statements, keys []int64) error {
		var unlocks []context.CancelFunc
		defer func() {
			for _, unlock := range unlocks {
				unlock()
			}
		}()
		for _, key := range keys {
			held, unlock, err := awaitRueidislock(ctx, locks, "stock/"+strconv.FormatInt(key, 10))
			if err != nil {
				return err
			}
			ctx = held
			unlocks = append(unlocks, unlock)
		}
		return pool.Transact(ctx, work.On(keys))
	}
	return writer{write, func() error { locks.Close(); return nil }}, err
}

// RueidislockPatience is how long a waiter of rueidislock waits before it asks again. Without that
// limit, a waiter that has missed its wake-up at a busy lock would never return.
const RueidislockPatience = 250 * time.Millisecond

// awaitRueidislock is Locker.WithContext with that limit. A deadline would also end the hold.
func awaitRueidislock(ctx context.Context, locks rueidislock.Locker, name string) (context.Context, context.CancelFunc, error) {
	for ctx.Err() == nil {
		attempt, giveUp := context.WithCancel(ctx)
		limit := time.AfterFunc(RueidislockPatience, giveUp)
		held, unlock, err := locks.WithContext(attempt, name)
		switch inTime := limit.Stop(); {
		case inTime && err == nil:
			return held, func() { unlock(); giveUp() }, nil
		case inTime:
			giveUp()
			return nil, nil, err
		case err == nil:
			unlock()
		}
	}
	return nil, nil, ctx.Err()
}

// redissonWriters work inside the JVM, with JDBC.
type redissonWriters struct {
	redissonClients
	url string
}

func openRedissonWriters(java *jvm.Lazy) Opener {
	return func(ctx context.Context, s Servers, clients int) (Client, error) {
		opened, err := openRedissonClients(ctx, java, s, clients)
		return checkedWrites{redissonWriters{opened, s.SQL.JDBC()}, s.SQL.Database}, err
	}
}

func (r redissonWriters) Run(ctx context.Context, load Load) (Outcome, error) {
	work := writes.StatementsFor(load.Names)
	result, err := r.agent.RunWrites(ctx, slices.Repeat(r.clients, load.Callers), load.Prefix+"stock:", javaagent.Writes{
		URL: r.url, Rows: load.Names, Among: load.Among, Read: work.Read, Update: work.Update, Insert: work.Insert,
	}, load.Time)
	return javaOutcome(result), err
}
