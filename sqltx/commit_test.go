package sqltx_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
	"github.com/redlatch/redlatch/sqltx"
)

// eachUnfenced runs a test with each kind of lock that has the key "x" and no fence there.
func eachUnfenced(t *testing.T, test func(t *testing.T, w world, lock redlatch.Locker)) {
	for name, lock := range map[string]func(world) redlatch.Locker{
		"plain":   func(w world) redlatch.Locker { return rlock.New(w.client, "x") },
		"fair":    func(w world) redlatch.Locker { return fairlock.New(w.client, "x") },
		"write":   func(w world) redlatch.Locker { return rwlock.New(w.client, "x").Write() },
		"read":    func(w world) redlatch.Locker { return rwlock.New(w.client, "x").Read() },
		"grouped": func(w world) redlatch.Locker { return grouped.New(w.client, "x", "a", "b") },
		"own":     func(w world) redlatch.Locker { return ownLocker{rlock.New(w.client, "x")} },
		"multi": func(w world) redlatch.Locker {
			return multilock.New(inRows[int](w, "row:", "rows").Locker(1), rlock.New(w.client, "x"))
		},
	} {
		t.Run(name, func(t *testing.T) { inWorld(t, func(t *testing.T, w world) { test(t, w, lock(w)) }) })
	}
}

func TestDeletedLockWithoutAFenceCommitsNothing(t *testing.T) {
	eachUnfenced(t, func(t *testing.T, w world, lock redlatch.Locker) {
		err := w.db.Run(t.Context(), lock, ignoringTx(func(context.Context) error { w.redis.Lose("x"); return nil }))
		requireNotCommitted(t, err, redlatch.ErrLost, true)
		require.NotContains(t, w.history(), "commit")
		require.NoError(t, w.db.Run(t.Context(), lock, ignoringTx(func(ctx context.Context) error { return sleep(ctx, time.Minute) })))
	})
}

func TestRedLockNeedsItsMajorityToCommit(t *testing.T) {
	for lost, want := range map[int]error{1: nil, 2: redlatch.ErrLost} {
		inWorld(t, func(t *testing.T, w world) {
			var servers []*redlatchtest.Server
			var members []redlatch.Locker
			for i := range 3 {
				servers = append(servers, redlatchtest.New(t))
				members = append(members, rlock.New(servers[i].Client(), "x"))
			}
			require.ErrorIs(t, w.db.Run(t.Context(), multilock.NewRed(members...), ignoringTx(func(context.Context) error {
				time.Sleep(time.Second) // until all three members are held
				for _, s := range servers[:lost] {
					s.Lose("x")
				}
				return nil
			})), want)
		})
	}
}

// timedPool notes when the latest commit has begun.
type timedPool struct {
	*database
	commitBegan time.Time
}

type timedTx struct {
	sqltx.Transaction[*transaction]
	pool *timedPool
}

func (p *timedPool) Begin(ctx context.Context) (sqltx.Transaction[*transaction], error) {
	tx, err := p.database.Begin(ctx)
	return timedTx{tx, p}, err
}

func (t timedTx) Commit() error {
	t.pool.commitBegan = time.Now()
	return t.Transaction.Commit()
}

func TestTroubleAtRedisDelaysATrustedCommitOnlyBriefly(t *testing.T) {
	for name, trouble := range map[string]func(*redlatchtest.Server){
		"down": (*redlatchtest.Server).Down, "frozen": (*redlatchtest.Server).Freeze,
		"slow": func(s *redlatchtest.Server) { s.Delay(time.Second) },
	} {
		for _, c := range []struct{ deadline, lease, longest time.Duration }{
			{time.Hour, time.Minute, 100 * time.Millisecond},
			{80 * time.Millisecond, time.Minute, 40 * time.Millisecond},
			{time.Hour, 80 * time.Millisecond, 40 * time.Millisecond},
		} {
			inWorld(t, func(t *testing.T, w world) {
				pool, began := &timedPool{database: w.database}, time.Now()
				require.NoError(t, sqltx.NewWith(pool).Run(w.within(c.deadline), w.lock, ignoringTx(func(context.Context) error {
					trouble(w.redis)
					return nil
				}), redlatch.WithLease(c.lease)), name)
				require.LessOrEqual(t, pool.commitBegan.Sub(began), c.longest, name)

				w.redis.Thaw()
				w.redis.Up()
				w.redis.Delay(0)
				time.Sleep(time.Minute)
				err := w.run(t.Context(), func(context.Context) error { w.redis.Lose("plain"); return nil })
				require.ErrorIs(t, err, redlatch.ErrLost, "the failure has not switched the check off")
				require.Equal(t, []string{"begin", "commit", "begin", "rollback"}, w.history())
			})
		}
	}
}

func TestFencedLocksAndPermitsAreNotConfirmed(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		lock := multilock.New(inRows[int](w, "row:", "rows").Locker(1), semaphore.NewExpirable(w.client, "calls", semaphore.Total(1)))
		pool, began := &timedPool{database: w.database}, time.Now()
		defer w.redis.Delay(0)
		require.NoError(t, sqltx.NewWith(pool).Run(t.Context(), lock, ignoringTx(func(context.Context) error {
			w.redis.Delay(time.Second)
			began = time.Now()
			return nil
		})))
		require.Equal(t, began, pool.commitBegan)
	})
}

func TestSilentCommitFreesOnlyALockWhoseRowsStopTheNextHolder(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.commitTakes = time.Minute
		fenced, began := inRows[int](w, "row:", "rows").Locker(1), time.Now()
		require.ErrorIs(t, w.db.Run(w.within(time.Second), fenced, w.work), sqltx.ErrMaybeCommitted)
		require.Equal(t, 2*time.Second, time.Since(began))
		require.NoError(t, w.db.Run(t.Context(), fenced, w.work, redlatch.WithWait(0)), "a patient caller gets the answer")
		require.NoError(t, w.db.Run(w.within(time.Second), multilock.New(fenced, w.lock), w.work))
	})
}

// The rows of a transaction do not stop the next holder of a lock around that transaction.
func TestSlowCommitKeepsAnOuterLock(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.commitTakes = time.Minute
		rows := inRows[int](w, "row:", "rows")
		under := func(outer redlatch.Locker) error {
			return redlatch.Run(w.within(time.Second), outer, func(ctx context.Context) error {
				return w.db.Run(ctx, rows.Locker(1), w.work)
			})
		}
		for _, outer := range []redlatch.Locker{w.lock, rows.Locker(1, 2), semaphore.NewExpirable(w.client, "calls", semaphore.Total(1))} {
			require.NoError(t, under(outer), outer.Name())
		}
		require.ErrorIs(t, under(rows.Locker(1)), sqltx.ErrMaybeCommitted, "the row protects the transaction's own lock")
	})
}

// mySQL is a Pool with isolation levels, whose admissions all succeed.
type mySQL struct {
	*database
	readCommitted bool
	answer        *func() (tiDB bool, err error)
}

type mySQLTx struct {
	sqltx.Transaction[*transaction]
	pool mySQL
}

func (p mySQL) ReadCommitted() sqltx.Pool[*transaction] { return mySQL{p.database, true, p.answer} }

func (p mySQL) Begin(ctx context.Context) (sqltx.Transaction[*transaction], error) {
	if p.readCommitted {
		p.record("read committed")
	}
	tx, err := p.database.Begin(ctx)
	return mySQLTx{tx, p}, err
}

func (mySQLTx) Exec(context.Context, string, []any) (int64, error) { return 1, nil }

func (t mySQLTx) Scan(_ context.Context, query string, _ []any, dest ...any) (err error) {
	if query != "SELECT 0 /*T! + 1 */" {
		return errors.ErrUnsupported
	}
	t.pool.record("ask")
	*dest[0].(*bool), err = (*t.pool.answer)()
	return err
}

// mySQLRows makes a new Fences, as programs do for each call.
func (w world) mySQLRows() *sqltx.Fences[int] {
	rows, err := sqltx.InRows[int](w.client, "row:", sqlgate.Table{Dialect: sqlgate.MySQL, Name: "rows"})
	require.NoError(w.t, err)
	return rows
}

func TestOnlyTheFirstAnswerOfAGateDecidesOnTiDB(t *testing.T) {
	usual, lower := []string{"begin", "commit"}, []string{"read committed", "begin", "commit"}
	asked, askedAndLower := []string{"begin", "ask", "commit"}, append([]string{"begin", "ask", "rollback"}, lower...)
	for tiDB, want := range map[bool][2][]string{false: {asked, usual}, true: {askedAndLower, lower}} {
		inWorld(t, func(t *testing.T, w world) {
			call := func(err error) []string {
				before := len(w.history())
				pool := mySQL{database: w.database, answer: new(func() (bool, error) { return tiDB && err == nil, err })}
				require.NoError(t, sqltx.NewWith(pool).Run(t.Context(), w.mySQLRows().Locker(1), ignoringTx(nothing)))
				return w.history()[before:]
			}
			require.Equal(t, askedAndLower, call(stateError("HY000")), "a server that refuses may be TiDB")
			require.Equal(t, asked, call(errors.New("a mock expects another query")))
			require.Equal(t, want[0], call(nil))
			require.Equal(t, want[1], call(nil))
		})
	}
}

func TestSetupWithAFenceOfMySQLBeginsAtReadCommitted(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		db := sqltx.NewWith(mySQL{database: w.database}).WithSetup(func(ctx context.Context, _ *transaction) (context.Context, error) {
			return ctx, nil
		})
		for _, lock := range []redlatch.Locker{w.mySQLRows().Locker(1), w.lock, inRows[int](w, "postgres:", "rows").Locker(1)} {
			require.NoError(t, db.Run(t.Context(), lock, ignoringTx(nothing)))
		}
		require.Equal(t, []string{"read committed", "begin", "commit", "begin", "commit", "begin", "commit"}, w.history())
	})
}
