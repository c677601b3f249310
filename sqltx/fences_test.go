package sqltx_test

import (
	"context"
	"database/sql"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/sqltx"
)

// traced is a user's own Locker, which hides the lock that it wraps.
type traced struct{ redlatch.Locker }

type orderID int64

func (id orderID) String() string { return fmt.Sprint("ORD-", int64(id)) }

func TestFencesAreAdmittedByNameBeforeTheWork(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		accounts, orders := inRows[string](w, "account:", "accounts"), inRows[orderID](w, "order:", "orders")
		carts, err := sqltx.InTable[uint64](w.client, "cart:", table("fences"))
		require.NoError(t, err)
		lock := traced{multilock.New(traced{orders.Locker(-5)}, carts.Locker(1<<63), w.lock,
			redlatch.With(accounts.Locker("b", "a@example.com", "b"), redlatch.WithWait(time.Second)))}
		runtime.GC() // the lock alone must keep its fences

		var tokens map[string]int64
		require.NoError(t, w.db.Run(t.Context(), lock, func(ctx context.Context, tx *transaction) error {
			tokens = redlatch.HoldOf(ctx).Tokens()
			return w.work(ctx, tx)
		}))
		require.Len(t, tokens, 4)
		require.Equal(t, []string{
			"begin",
			fmt.Sprint(`admit "accounts"["a@example.com"] `, tokens["account:a@example.com"]),
			fmt.Sprint(`admit "accounts"["b"] `, tokens["account:b"]),
			fmt.Sprint(`admit "fences"["cart:9223372036854775808"] `, tokens["cart:9223372036854775808"]),
			fmt.Sprint(`admit "orders"[-5] `, tokens["order:-5"]),
			"work", "commit",
		}, w.history())
	})
}

func TestFenceComesWithAReentryAndWithATicket(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		accounts := inRows[string](w, "account:", "accounts")
		outer := fixture.Take(t, fencedlock.New(w.client, "account:a"))
		require.NoError(t, w.db.Run(outer.Context(), accounts.Locker("a"), w.work))
		require.Equal(t, fmt.Sprint(`admit "accounts"["a"] `, outer.Token()), w.history()[1])

		ticket, err := outer.Detach(t.Context(), time.Minute)
		require.NoError(t, err)
		require.NoError(t, w.db.Run(t.Context(), redlatch.TicketsOf(accounts.Locker("a")).Ticket(ticket), w.work))
		require.Contains(t, w.history()[5], `admit "accounts"["a"] `)
	})
}

func TestOnePrefixHasOnePlaceOnAClient(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		inRows[string](w, "account:", "accounts")
		runtime.GC() // the client must keep the place
		_, err := sqltx.InRows[int](w.client, "account:", sqlgate.Table{Dialect: sqlgate.Postgres, Name: "accounts", Key: "id", Fence: "fence"})
		require.NoError(t, err, "the same place")
		inRows[string](w, "ledger:", "accounts")
		_, err = sqltx.InTable[string](w.redis.Client(), "account:", table("fences"))
		require.NoError(t, err, "another client")

		for _, other := range []sqlgate.Table{
			table("ledger"),
			{Dialect: sqlgate.Postgres, Name: "accounts", Fence: "token"},
			{Dialect: sqlgate.Postgres, Name: "accounts", Key: "iban"},
			{Dialect: sqlgate.MySQL, Name: "accounts"},
		} {
			_, err = sqltx.InRows[string](w.client, "account:", other)
			require.ErrorContains(t, err, "already store their fences in the Postgres table accounts(id, fence) with InRows")
		}
		_, err = sqltx.InTable[string](w.client, "account:", table("accounts"))
		require.ErrorContains(t, err, "already store their fences")
	})
}

func TestBadArgumentsTakeNoLock(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		_, err := sqltx.InRows[string](nil, "account:", table("accounts"))
		require.ErrorContains(t, err, "the client is nil")
		_, err = sqltx.InTable[string](w.client, "account:", sqlgate.Table{Name: "fences"})
		require.ErrorContains(t, err, "Dialect")

		ctx, accounts, bare := t.Context(), inRows[string](w, "account:", "accounts"), fencedlock.New(w.client, "account:b")
		doubled := multilock.New(w.lock)
		for range 60 {
			doubled = multilock.NewRed(doubled, redlatch.With(doubled))
		}
		w.redis.Freeze() // so a request would take time
		defer w.redis.Thaw()
		began := time.Now()
		for _, c := range []struct {
			err   error
			words string
		}{
			{(*sqltx.DB[*transaction])(nil).Run(ctx, w.lock, w.work), "the DB is nil"},
			{new(sqltx.DB[*transaction]).Run(ctx, w.lock, w.work), "the DB is nil"},
			{sqltx.New(nil, nil).Run(ctx, w.lock, func(context.Context, *sql.Tx) error { return nil }), "the *sql.DB or the function passed to NewFrom is nil"},
			{w.db.Run(ctx, nil, w.work), "need a lock"},
			{w.db.Run(ctx, w.lock, nil), "and a function"},
			{w.db.Run(ctx, w.lock, w.work, redlatch.WithLease(-1)), "WithLease"},
			{w.db.Run(ctx, accounts.Locker(), w.work), "member"},
			{w.db.Run(ctx, doubled, w.work), "at most"},
			{w.db.Run(ctx, bare, w.work), "InRows or InTable"},
			{w.db.Run(ctx, multilock.New(accounts.Locker("a"), redlatch.With(bare)), w.work), `"account:b"`},
			{w.db.Run(ctx, multilock.NewRed(w.lock, accounts.Locker("a", "c")), w.work), "RedLock"},
		} {
			require.ErrorContains(t, c.err, c.words)
			require.ErrorIs(t, c.err, redlatch.ErrNotStarted)
		}
		require.Zero(t, time.Since(began))
		require.Empty(t, w.history())
	})
}

func TestWrappedLockThatNoFenceChecksIsRefusedAndReleased(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		accounts := inRows[string](w, "account:", "accounts")
		for words, lock := range map[string]redlatch.Locker{
			"InRows or InTable": traced{multilock.New(w.lock, accounts.Locker("a"), fencedlock.New(w.client, "account:b"))},
			"RedLock":           traced{multilock.NewRed(w.lock, accounts.Locker("a"))},
			`"fake"`:            redlatchtest.NewFencedLocker("fake"),
		} {
			err := w.db.Run(t.Context(), lock, w.work)
			require.ErrorContains(t, err, words)
			require.ErrorIs(t, err, redlatch.ErrNotStarted)
			require.False(t, w.locked())
		}
		require.Empty(t, w.history())
		require.NoError(t, w.db.Run(t.Context(), multilock.NewRed(w.lock, rlock.New(w.client, "other")), w.work))
		require.NoError(t, w.db.Run(t.Context(), redlatchtest.NewLocker("fake"), w.work))
	})
}
