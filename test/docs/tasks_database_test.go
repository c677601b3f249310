package docs_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// hangUntil is a call of a database that answers no earlier than at the given time.
func hangUntil(ctx context.Context, recovery time.Time) error {
	return (&counted{takes: time.Until(recovery)}).run(ctx)
}

// The pods queue while the database hangs, so each gets the lock late in its wait.
func TestTask_CacheFillsAfterTheDatabaseHung(t *testing.T) {
	withPods(t, func(t *testing.T, p pods) {
		const rebuild = 7 * time.Second
		cache, recovery := newPriceList(p, rebuild), time.Now().Add(12*time.Second)
		cache.build = func(ctx context.Context) (string, error) {
			if err := hangUntil(ctx, recovery); err != nil {
				return "", err
			}
			return cache.rebuild.result(ctx)
		}
		errs := p.together(3, func(i int, c *redlatch.Client) error {
			time.Sleep(time.Duration(i) * 3 * time.Second)
			for {
				_, err := cache.read(t.Context(), c)
				if err == nil || time.Since(recovery) > 2*rebuild {
					return err
				}
				time.Sleep(time.Second)
			}
		})
		require.Equal(t, make([]error, 3), errs)
		require.EqualValues(t, 1, cache.rebuild.runs.Load(), "a rebuild was cut short")
	})
}

func TestTask_RebuildEndsAfterTenSecondsAndTheWaitAfterAMinute(t *testing.T) {
	withPods(t, func(t *testing.T, p pods) {
		cache := newPriceList(p, time.Hour)
		failsWith := func(want error, seconds int) {
			began := time.Now()
			_, err := cache.read(within(t, 2*time.Minute), p.clients[0])
			require.ErrorIs(t, err, want)
			require.InDelta(t, seconds, time.Since(began).Seconds(), 1)
		}
		failsWith(context.DeadlineExceeded, 10)
		redlatchtest.Hold(t, rlock.New(p.clients[1], "lock:price:tea"))
		failsWith(redlatch.ErrNotAcquired, 60)
	})
}

// hangingStore is one request's view of a Store. One of its calls hangs until the recovery.
type hangingStore struct {
	Store
	calls, hangingCall int
	recovery           time.Time
}

func (h *hangingStore) call(ctx context.Context) error {
	h.calls++
	if h.calls != h.hangingCall {
		return nil
	}
	return hangUntil(ctx, h.recovery)
}

func (h *hangingStore) Get(ctx context.Context, key string) (value string, found bool, err error) {
	if err := h.call(ctx); err != nil {
		return "", false, err
	}
	return h.Store.Get(ctx, key)
}

func (h *hangingStore) Set(ctx context.Context, key, value string) error {
	if err := h.call(ctx); err != nil {
		return err
	}
	return h.Store.Set(ctx, key, value)
}

func TestTask_CustomerPaysOnceIfTheStoreHangs(t *testing.T) {
	const ok, conflict = http.StatusOK, http.StatusConflict
	arrivals := []time.Duration{0, 15 * time.Second, 9 * time.Minute, 11 * time.Minute}
	for name, c := range map[string]struct {
		hangingCall int
		want        []int
	}{
		"Get under the lock gives up": {2, []int{http.StatusInternalServerError, ok, ok, ok}},
		"Set keeps the lock":          {3, []int{ok, conflict, conflict, ok}},
	} {
		t.Run(name, func(t *testing.T) {
			withPods(t, func(t *testing.T, p pods) {
				results, payment := &memory{}, &counted{takes: 20 * time.Second} // longer than Get's limit
				statuses := make([]int, len(arrivals))
				p.together(len(arrivals), func(i int, client *redlatch.Client) (err error) {
					var store Store = results
					if i == 0 {
						store = &hangingStore{Store: results, hangingCall: c.hangingCall, recovery: time.Now().Add(10 * time.Minute)}
					}
					time.Sleep(arrivals[i])
					statuses[i], _, err = payOnce(within(t, 5*time.Second), client, store, "ann", "a1", payment.result)
					return err
				})
				require.EqualValues(t, 1, payment.runs.Load())
				require.Equal(t, c.want, statuses)
			})
		})
	}
}
