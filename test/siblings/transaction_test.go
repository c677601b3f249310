package siblings

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/sqltx"
)

// inTransaction runs f in a new transaction, and ends a hang after two minutes.
func inTransaction(ctx context.Context, db *sqltx.DB[database], lock redlatch.Locker, f work) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return joined(db, lock, f)(ctx)
}

func TestRunAndJoinInOneTransactionLoseNoDeposit(t *testing.T) {
	inWorld(t, func(w world) {
		db := sqltx.NewWith[database](database{})
		red, _ := w.redLock()
		for _, lock := range []redlatch.Locker{w.lock("a"), multilock.New(w.batched(3)...), red} {
			var a account
			require.NoError(w, inTransaction(bg, db, lock, times(4, together(locked(lock, a.deposit), joined(db, lock, a.deposit)))))
			assert.EqualValues(w, 8, a.Load())
		}
	})
}

// Each goroutine nests a Run and a Join in its own order. The lock c is held around the
// transaction, and is also re-entered from outside.
func TestRunAndJoinOfDifferentLocksDoNotDeadlock(t *testing.T) {
	inWorld(t, func(w world) {
		a, b, c := w.lock("a"), w.lock("b"), w.lock("c")
		db := sqltx.NewWith[database](database{})
		var underC account
		parts := []work{joined(db, a, after(ms, locked(c, underC.deposit))), locked(c, inTurn(underC.deposit, joined(db, a, nothing)))}
		for _, outer := range []redlatch.Locker{a, b} {
			for _, inner := range []redlatch.Locker{a, b} {
				parts = append(parts, joined(db, outer, after(ms, locked(inner, nothing))), locked(outer, after(ms, joined(db, inner, nothing))))
			}
		}
		require.NoError(w, under(c, together(
			func(ctx context.Context) error {
				return inTransaction(ctx, db, multilock.New(a, b), together(parts...))
			},
			repeat(4, locked(c, underC.deposit)),
		)))
		assert.EqualValues(w, 6, underC.Load())
	})
}

func TestReadsInATransactionShareAndExcludeAJoin(t *testing.T) {
	inWorld(t, func(w world) {
		var a account
		lock, db := rwlock.New(w.client, "prices"), sqltx.NewWith[database](database{})
		require.NoError(w, inTransaction(bg, db, lock.Write(), inTurn(
			times(3, locked(lock.Read(), meeting(3))),
			together(locked(lock.Read(), a.deposit), after(5*ms, joined(db, lock.Write(), a.deposit))),
		)))
		assert.EqualValues(w, 2, a.Load())
	})
}

func TestRefusedRunDoesNotBlockItsTransaction(t *testing.T) {
	inWorld(t, func(w world) {
		a, around, db := w.lock("a"), w.lock("around"), sqltx.NewWith[database](database{})
		outer := fixture.Take(w, around)
		reenterElsewhere(w, outer.Context(), around)
		require.NoError(w, inTransaction(outer.Context(), db, a, func(ctx context.Context) error {
			require.ErrorIs(w, redlatch.Run(ctx, around, nothing, redlatch.WithWait(time.Second)), redlatch.ErrNotAcquired)
			return together(joined(db, a, nothing))(ctx)
		}))
	})
}

func TestWorkOutsideATransactionDoesNotTakeItsTurn(t *testing.T) {
	inWorld(t, func(w world) {
		a, db := w.lock("a"), sqltx.NewWith[database](database{})
		apart, meet := multilock.New(usersLocker{w.lock("b")}, w.lock("c")), meeting(2)
		require.NoError(w, inTransaction(bg, db, a, together(joined(db, a, meet), func(ctx context.Context) error {
			return redlatch.Run(redlatch.WithoutOwner(ctx), apart, locked(apart, meet))
		})))
	})
}

func TestRunAndJoinThatWaitForEachOtherAreLogged(t *testing.T) {
	for _, pause := range []time.Duration{0, 10 * ms} { // decides which call is inside
		inWorld(t, func(w world) {
			lock, db, meet := w.lock("a"), sqltx.NewWith[database](database{}), meeting(2)
			err := inTransaction(bg, db, lock, together(after(pause, locked(lock, meet)), after(5*ms, joined(db, lock, meet))))
			require.ErrorIs(w, err, context.DeadlineExceeded)
			assert.Equal(w, 1, w.log.Count("a re-entry waits"), w.log.String())
		})
	}
}
