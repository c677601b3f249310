package sqltx_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
	"github.com/redlatch/redlatch/sqltx"
)

// ownLocker is a user's own Locker, such as one that counts calls.
type ownLocker struct{ redlatch.Locker }

// ignoringTx makes the work of a function that sends no statement.
func ignoringTx(f func(context.Context) error) func(context.Context, *transaction) error {
	return func(ctx context.Context, _ *transaction) error { return f(ctx) }
}

func nothing(context.Context) error { return nil }

// run calls f in a transaction under the world's lock.
func (w world) run(ctx context.Context, f func(context.Context) error) error {
	return w.db.Run(ctx, w.lock, ignoringTx(f))
}

// join is run for a method that can be a part of a transaction.
func (w world) join(ctx context.Context, f func(context.Context) error) error {
	return w.db.Join(ctx, w.lock, ignoringTx(f))
}

func requireRefused(t *testing.T, err error, words ...string) {
	t.Helper()
	require.ErrorIs(t, err, sqltx.ErrNested)
	require.ErrorIs(t, err, redlatch.ErrNotStarted)
	for _, word := range words {
		require.ErrorContains(t, err, word)
	}
}

func TestJoinIsRunAloneAndAPartWithin(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		require.NoError(t, w.db.Join(t.Context(), w.lock, w.work))
		require.Equal(t, []string{"begin", "work", "commit"}, w.history())

		require.NoError(t, w.db.Join(t.Context(), w.lock, func(ctx context.Context, outer *transaction) error {
			return w.join(ctx, func(ctx context.Context) error {
				return w.db.Join(ctx, w.lock, func(ctx context.Context, tx *transaction) error {
					require.Same(t, outer, tx)
					return w.work(ctx, tx)
				})
			})
		}))
		require.Equal(t, []string{"begin", "work", "commit"}, w.history()[3:])
	})
}

func TestJoinNeedsEachLockInTheTransactionsOwnHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		c, rows, rw := w.client, inRows[string](w, "row:", "rows"), rwlock.New(w.client, "rw")
		a, stub := rows.Locker("a"), redlatchtest.NewLocker("stub")
		permit := func() redlatch.Locker { return semaphore.NewExpirable(c, "permit", semaphore.Total(1)) }
		red := func() redlatch.Locker {
			return multilock.NewRed(rlock.New(c, "r1"), rlock.New(c, "r2"), rlock.New(c, "r3"))
		}
		ownPermit := ownLocker{permit()}
		for name, it := range map[string]struct {
			around, own, inner redlatch.Locker
			missing            string
			sends              bool
		}{
			"with options":           {own: a, inner: redlatch.With(rows.Locker("a"), redlatch.WithWait(time.Second))},
			"within a wrapper":       {own: ownLocker{rows.Locker("a", "b")}, inner: a},
			"the same wrapper":       {own: ownLocker{a}, inner: ownLocker{a}},
			"another wrapper":        {own: a, inner: ownLocker{a}, sends: true},
			"a stub":                 {own: stub, inner: stub},
			"read within write":      {own: rw.Write(), inner: rw.Read()},
			"plain within fenced":    {own: a, inner: rlock.New(c, "row:a")},
			"a part of a group":      {own: grouped.New(c, "group", "x", "y"), inner: grouped.New(c, "group", "y")},
			"a permit":               {own: multilock.New(a, permit()), inner: permit()},
			"a wrapped permit":       {own: multilock.New(a, ownPermit), inner: ownPermit},
			"a RedLock":              {own: red(), inner: red()},
			"re-entered":             {around: a, own: multilock.New(a, w.lock), inner: a},
			"one of two":             {own: a, inner: rows.Locker("a", "b"), missing: "row:b"},
			"wrapped and new":        {own: a, inner: ownLocker{rows.Locker("b")}, missing: "row:b"},
			"a new permit":           {own: a, inner: permit(), missing: "permit"},
			"another client":         {own: a, inner: rlock.New(w.redis.Client(), "row:a"), missing: "row:a"},
			"fenced within plain":    {own: rlock.New(c, "row:a"), inner: a, missing: "row:a"},
			"of an outer hold":       {around: a, own: w.lock, inner: a, missing: "row:a"},
			"wrapped, of outer hold": {around: a, own: w.lock, inner: ownLocker{a}, missing: "row:a", sends: true},
			"write within read":      {around: rw.Write(), own: rw.Read(), inner: rw.Write(), missing: "rw"},
			"more than the group":    {own: grouped.New(c, "group", "x"), inner: grouped.New(c, "group", "x", "y"), missing: "group"},
			"a minority":             {own: rlock.New(c, "r1"), inner: red(), missing: "r2"},
		} {
			ran := false
			call := func(ctx context.Context) error {
				return w.db.Run(ctx, it.own, ignoringTx(func(ctx context.Context) error {
					w.redis.Delay(time.Millisecond)
					defer w.redis.Delay(0)
					began := time.Now()
					err := w.db.Join(ctx, it.inner, ignoringTx(func(context.Context) error { ran = true; return nil }))
					require.Equal(t, it.sends, time.Since(began) > 0, name)
					if it.missing != "" {
						requireRefused(t, err, it.missing, "multi-lock")
					}
					return err
				}))
			}
			var err error
			if it.around == nil {
				err = call(t.Context())
			} else {
				err = redlatch.Run(t.Context(), it.around, call)
			}
			require.Equal(t, it.missing == "", ran, "%s: %v", name, err)
			require.Equal(t, ran, err == nil, "%s: %v", name, err)
		}
	})
}

// requireJoin runs a transaction under own, and requires that a Join with wanted runs only if
// covered is true.
func (w world) requireJoin(t *testing.T, own, wanted redlatch.Locker, covered bool, name string) {
	t.Helper()
	ran := false
	err := w.db.Run(t.Context(), own, ignoringTx(func(ctx context.Context) error {
		return w.db.Join(ctx, wanted, ignoringTx(func(context.Context) error { ran = true; return nil }))
	}))
	require.Equal(t, covered, ran, "%s: %v", name, err)
	if covered {
		require.NoError(t, err, name)
	} else {
		require.ErrorIs(t, err, sqltx.ErrNested, name)
	}
}

func TestJoinNeedsEnoughPermitsFromTheSameClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		exports := func(c *redlatch.Client) *semaphore.Expirable {
			return semaphore.NewExpirable(c, "exports", semaphore.Total(9))
		}
		s, elsewhere := exports(w.client), exports(redlatchtest.New(t).Client())
		own := multilock.New(w.lock, s.Permits(2))
		for name, wanted := range map[string]redlatch.Locker{
			"fewer":             exports(w.client),
			"as many":           exports(w.client).Permits(2),
			"with options":      redlatch.With(s.Permits(2), redlatch.WithWait(time.Second)),
			"as many, wrapped":  ownLocker{s.Permits(2)},
			"as many in a pair": multilock.New(s, ownLocker{s}),
		} {
			w.requireJoin(t, own, wanted, true, name)
		}
		for name, wanted := range map[string]redlatch.Locker{
			"more":                    s.Permits(3),
			"more, wrapped":           ownLocker{s.Permits(3)},
			"more in a pair":          multilock.New(s.Permits(2), ownLocker{s}),
			"none":                    s.Permits(0),
			"another client":          exports(w.redis.Client()),
			"another server":          elsewhere,
			"another server, wrapped": ownLocker{elsewhere},
			"a stub of that name":     redlatchtest.NewLocker("exports"),
		} {
			w.requireJoin(t, own, wanted, false, name)
		}
	})
}

// Another owner can hold the other half, so half is not enough.
func TestJoinRefusesHalfOfARedLock(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		var members []redlatch.Locker
		for _, name := range []string{"r1", "r2", "r3", "r4"} {
			members = append(members, rlock.New(w.client, name))
		}
		w.requireJoin(t, members[0], multilock.NewRed(members[:2]...), false, "1 of 2")
		w.requireJoin(t, multilock.New(members[:2]...), multilock.NewRed(members...), false, "2 of 4")
		w.requireJoin(t, multilock.New(members[1:]...), multilock.NewRed(members...), true, "3 of 4")
	})
}

func TestIgnoredFailureOfAJoinRollsBack(t *testing.T) {
	for words, fail := range map[string]func(context.Context, world){
		errWork.Error():  func(ctx context.Context, w world) { _ = w.join(ctx, func(context.Context) error { return errWork }) },
		"has not taken":  func(ctx context.Context, w world) { _ = w.db.Join(ctx, rlock.New(w.client, "other"), w.work) },
		"a different DB": func(ctx context.Context, w world) { _ = sqltx.NewWith(w.database).Join(ctx, w.lock, w.work) },
		"need a lock":    func(ctx context.Context, w world) { _ = w.db.Join(ctx, nil, w.work) },
		"Join panicked": func(ctx context.Context, w world) {
			defer func() { _ = recover() }()
			_ = w.join(ctx, func(context.Context) error { panic(errWork) })
		},
		"context canceled": func(ctx context.Context, w world) {
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			_ = w.db.Join(ctx, w.lock, w.work)
		},
		"another Join": func(ctx context.Context, w world) { // the goroutine has the wrong context
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_ = w.join(ctx, func(context.Context) error {
				joined := make(chan error)
				go func() { joined <- w.db.Join(ctx, w.lock, w.work) }()
				return <-joined
			})
		},
	} {
		inWorld(t, func(t *testing.T, w world) {
			err := w.run(t.Context(), func(ctx context.Context) error { fail(ctx, w); return nil })
			require.ErrorContains(t, err, words)
			require.NotErrorIs(t, err, redlatch.ErrNotStarted)
			require.Equal(t, []string{"begin", "rollback"}, w.history())
		})
	}
}

func TestJoinWithTheOuterContextDoesNotWaitForItsOwnGoroutine(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		require.NoError(t, w.run(t.Context(), func(outer context.Context) error {
			ctx, cancel := context.WithTimeout(outer, time.Second)
			defer cancel()
			return w.join(ctx, func(context.Context) error { return w.join(ctx, nothing) })
		}))
	})
}

func TestJoinsOfGoroutinesTakeTurns(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		slow := func(context.Context) error { time.Sleep(time.Second); return nil }
		began := time.Now()
		require.NoError(t, w.run(t.Context(), func(ctx context.Context) error {
			var all sync.WaitGroup
			for range 5 { // a failure would roll back
				all.Go(func() { _ = w.join(ctx, func(ctx context.Context) error { return w.join(ctx, slow) }) })
			}
			all.Wait()
			return nil
		}))
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}

// exclusivePool has transactions that must not be rolled back beside a statement, as pgx has.
type exclusivePool struct{ *database }

type exclusiveTx struct {
	sqltx.Transaction[*transaction]
	*database
}

func (p exclusivePool) Begin(ctx context.Context) (sqltx.Transaction[*transaction], error) {
	tx, err := p.database.Begin(ctx)
	return exclusiveTx{tx, p.database}, err
}

func (t exclusiveTx) Interrupt() { t.record("interrupt") }

func TestWorkThatLeavesAJoinBehindRollsBack(t *testing.T) {
	for _, want := range [][]string{{"begin", "rollback", "joined"}, {"begin", "interrupt", "joined", "rollback"}} {
		inWorld(t, func(t *testing.T, w world) {
			if want[1] == "interrupt" {
				w.db = sqltx.NewWith(exclusivePool{w.database})
			}
			joined := make(chan error)
			err := w.run(t.Context(), func(ctx context.Context) error {
				go func() {
					joined <- w.join(context.WithoutCancel(ctx), func(context.Context) error {
						time.Sleep(time.Minute)
						w.record("joined")
						return nil
					})
				}()
				synctest.Wait()
				return nil
			})
			require.ErrorContains(t, err, "a Join was still running")
			require.False(t, w.locked())
			require.Error(t, <-joined, "nil would say that the part may commit")
			synctest.Wait()
			require.Equal(t, want, w.history())
		})
	}
}

// Until the release, the goroutines of the work are one owner, and would not exclude each other.
func TestJoinIsRefusedFromTheEndOfTheWorkUntilTheRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.commitTakes = time.Second
		var errs [2]error
		require.NoError(t, w.db.Run(t.Context(), inRows[int](w, "row:", "rows").Locker(1), ignoringTx(func(ctx context.Context) error {
			w.redis.Delay(time.Second)
			for i, at := range []time.Duration{500 * time.Millisecond, 1500 * time.Millisecond} {
				time.AfterFunc(at, func() { errs[i] = w.join(context.WithoutCancel(ctx), nothing) })
			}
			return nil
		})))
		w.redis.Delay(0)
		synctest.Wait()
		requireRefused(t, errs[0], "AfterCommit")
		requireRefused(t, errs[1], "AfterCommit")
	})
}

func TestAfterCommitFollowsTheReleaseInOrder(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		caller, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		require.NoError(t, w.run(caller, func(ofWork context.Context) error {
			sqltx.AfterCommit(ofWork, func(context.Context) { w.record("first"); hangUp() })
			return w.join(ofWork, func(ctx context.Context) error {
				sqltx.AfterCommit(ctx, func(ctx context.Context) {
					require.False(t, w.locked())
					require.NoError(t, w.db.Join(ctx, w.lock, w.work), "the context is live, and in no transaction")
					sqltx.AfterCommit(ofWork, func(context.Context) { w.record("at once") })
					w.record("second")
				})
				return nil
			})
		}))
		require.Equal(t, []string{"begin", "commit", "first", "begin", "work", "commit", "at once", "second"}, w.history())
	})
}

func TestOuterRunKeepsTheLockForAfterCommit(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		locked := false
		require.NoError(t, redlatch.Run(t.Context(), w.lock, func(ctx context.Context) error {
			return w.run(ctx, func(ctx context.Context) error {
				sqltx.AfterCommit(ctx, func(context.Context) { locked = w.locked() })
				return nil
			})
		}))
		require.True(t, locked)
	})
}

func TestWithoutAKnownCommitNothingIsPublishedAndNoPartCommits(t *testing.T) {
	for name, end := range map[string]func(context.Context, world) error{
		"rollback": func(context.Context, world) error { return errWork },
		"panic":    func(context.Context, world) error { panic(errWork) },
		"refusal":  func(_ context.Context, w world) error { w.commitErr = stateError("40001"); return nil },
		"doubt":    func(_ context.Context, w world) error { w.commitErr = errors.New("broken"); return nil },
		"loss":     func(ctx context.Context, w world) error { w.redis.Lose("plain"); <-ctx.Done(); return nil },
	} {
		inWorld(t, func(t *testing.T, w world) {
			var kept context.Context
			publish := func(context.Context) { t.Error("published after a", name) }
			func() {
				defer func() { _ = recover() }()
				_ = w.run(t.Context(), func(ctx context.Context) error {
					kept = context.WithoutCancel(ctx)
					sqltx.AfterCommit(ctx, publish)
					return end(ctx, w)
				})
			}()
			sqltx.AfterCommit(kept, publish)
			requireRefused(t, w.join(kept, nothing))
			requireRefused(t, w.run(kept, nothing))
			requireRefused(t, redlatch.Run(kept, w.lock, nothing))
		})
	}
}

func TestPanicAfterTheCommitSkipsNoOtherFunction(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		require.PanicsWithValue(t, errWork, func() {
			_ = w.run(t.Context(), func(ctx context.Context) error {
				require.Panics(t, func() { sqltx.AfterCommit(ctx, nil) })
				sqltx.AfterCommit(ctx, func(context.Context) { panic(errWork) })
				sqltx.AfterCommit(ctx, func(context.Context) { w.record("second") })
				return nil
			})
		})
		require.Equal(t, []string{"begin", "commit", "second"}, w.history())
	})
}
