package sqltx_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/sqltx"
)

// Values that come from one base share no state, and things with one name are kept apart.

// A slice has spare capacity only at some lengths, so the base grows through several.
func TestDBsOfOneBaseShareNoSetup(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		with := func(db *sqltx.DB[*transaction], name string) *sqltx.DB[*transaction] {
			return db.WithSetup(func(ctx context.Context, _ *transaction) (context.Context, error) {
				w.record(name)
				return ctx, nil
			})
		}
		setupsOf := func(db *sqltx.DB[*transaction]) []string {
			before := len(w.history())
			require.NoError(t, db.Run(t.Context(), w.lock, ignoringTx(nothing)))
			steps := w.history()[before:]
			return steps[1 : len(steps)-1] // without the begin and the commit
		}
		base, common := w.db, []string{}
		for n := range 8 {
			one, other := with(base, "one"), with(base, "other")
			require.Equal(t, slices.Concat(common, []string{"one"}), setupsOf(one))
			require.Equal(t, slices.Concat(common, []string{"other"}), setupsOf(other))
			require.Equal(t, common, setupsOf(base))
			base, common = with(base, strconv.Itoa(n)), append(common, strconv.Itoa(n))
		}
	})
}

// A part must not run for another tenant than its own set-up would choose.
func TestDBJoinsNoTransactionOfItsBaseOrSibling(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		setup := func(ctx context.Context, _ *transaction) (context.Context, error) { return ctx, nil }
		family := []*sqltx.DB[*transaction]{w.db, w.db.WithSetup(setup), w.db.WithSetup(setup)}
		for _, outer := range family {
			for _, inner := range family {
				err := outer.Run(t.Context(), w.lock, ignoringTx(func(ctx context.Context) error { return inner.Join(ctx, w.lock, w.work) }))
				if inner == outer {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, "on a different DB")
				}
			}
		}
	})
}

func TestFailedJoinEndsOnlyItsOwnTransaction(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		rows := inRows[int](w, "row:", "rows")
		require.NoError(t, w.run(t.Context(), func(outer context.Context) error {
			require.ErrorIs(t, w.db.Run(redlatch.WithoutOwner(outer), rows.Locker(1), ignoringTx(func(ctx context.Context) error {
				return w.db.Join(ctx, rows.Locker(1), ignoringTx(failing))
			})), errWork)
			return w.db.Join(outer, w.lock, w.work)
		}))
		require.Equal(t, []string{"rollback", "work", "commit"}, w.history()[3:])
	})
}

func TestLockersOfOneFencesKeepTheirOwnKeys(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		rows, keys := inRows[int](w, "row:", "rows"), []int{2, 1}
		first := rows.Locker(keys...)
		require.Equal(t, []int{2, 1}, keys)
		keys[0], keys[1] = 3, 4
		for i, lock := range []redlatch.Locker{first, rows.Locker(keys...)} {
			require.NoError(t, w.db.Run(t.Context(), lock, ignoringTx(nothing)))
			require.Contains(t, w.history()[4*i+1], fmt.Sprintf(`"rows"[%d]`, 2*i+1))
			require.Contains(t, w.history()[4*i+2], fmt.Sprintf(`"rows"[%d]`, 2*i+2))
		}
	})
}

func TestOnePrefixOnTwoClientsHasTwoPlaces(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		here := inRows[int](w, "row:", "here")
		there, err := sqltx.InRows[int](w.redis.Client(), "row:", table("there"))
		require.NoError(t, err)
		require.NoError(t, w.db.Run(t.Context(), multilock.New(here.Locker(1), there.Locker(2)), ignoringTx(nothing)))
		require.Contains(t, w.history()[1], `"here"[1]`)
		require.Contains(t, w.history()[2], `"there"[2]`)
	})
}
