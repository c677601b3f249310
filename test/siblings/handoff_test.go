package siblings

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rwlock"
)

// handOffs counts a client's hand-offs.
type handOffs struct{ atomic.Int64 }

func (h *handOffs) Observe(e redlatch.Event) {
	if e.Kind == redlatch.EventHandedOff {
		h.Add(1)
	}
}

func (w world) counted() (*redlatch.Client, *handOffs) {
	seen := new(handOffs)
	return fixture.Observed(w, w.server.URL(), seen, fixture.LongHandOff), seen
}

// Each writer leaves siblings behind, who write or read while the lock passes to the next writer.
func TestSiblingsOfWritersThatHandOff(t *testing.T) {
	for name, opts := range map[string][]redlatch.AcquireOption{"locally": nil, "by script": {redlatch.WithLease(time.Minute)}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w world) {
				client, seen := w.counted()
				rw, far := rwlock.New(client, "prices"), rwlock.New(open(w.T, config.Single(w.server.URL())), "prices")
				var a account
				var writer atomic.Pointer[redlatch.Owner]
				write := func(ctx context.Context) error {
					writer.Store(new(redlatch.HoldOf(ctx).Owner()))
					defer writer.Store(nil)
					return a.deposit(ctx)
				}
				read := func(ctx context.Context) error {
					for range 5 {
						if o := writer.Load(); o != nil && *o != redlatch.HoldOf(ctx).Owner() {
							return errors.New("a reader beside another owner's writer")
						}
						time.Sleep(ms)
					}
					return nil
				}
				var jobs atomic.Int64
				job := func(ctx context.Context) error {
					outer, err := rw.Write().Lock(ctx, opts...)
					if err != nil {
						return err
					}
					n := jobs.Add(1)
					siblings := fixture.Go(w, func() error {
						return together(
							after(time.Duration(n%3)*10*ms, times(3, locked(rw.Write(), write, opts...))),
							after(time.Duration(n%4)*25*ms, locked(rw.Read(), read)),
						)(context.WithoutCancel(outer.Context()))
					})
					time.Sleep(time.Duration(n%5) * 10 * ms)
					return errors.Join(outer.Unlock(bg), siblings.Ends())
				}
				require.NoError(w, together(times(20, job), times(5, locked(far.Write(), write)), times(5, locked(far.Read(), read)))(bg))
				assert.EqualValues(w, 65, a.Load())
				assert.Positive(w, seen.Load(), "hand-offs")
				fixture.IsFree(w, rw.Write(), rw.Read())
			})
		})
	}
}
