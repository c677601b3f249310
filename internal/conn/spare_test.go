package conn

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type countedConn struct {
	net.Conn
	open *atomic.Int32
}

func (c countedConn) Close() error {
	c.open.Add(-1)
	return nil
}

func TestEarliestConnectionWinsAndOnlyTheFirstDialCanFail(t *testing.T) {
	t.Parallel()
	const ms, never, limit = time.Millisecond, time.Hour, 9500 * time.Millisecond
	refused := errors.New("refused")
	type outcome struct {
		after time.Duration
		err   error
	}
	for name, c := range map[string]struct {
		first, spare, want outcome
		spares             int32
	}{
		"QuickDial":     {outcome{999 * ms, nil}, outcome{}, outcome{999 * ms, nil}, 0},
		"DeadFlow":      {outcome{never, nil}, outcome{ms, nil}, outcome{1001 * ms, nil}, 1},
		"SlowRoute":     {outcome{2500 * ms, nil}, outcome{2500 * ms, nil}, outcome{2500 * ms, nil}, 2},
		"BothConnect":   {outcome{1500 * ms, nil}, outcome{500 * ms, nil}, outcome{1500 * ms, nil}, 1},
		"LateRefusal":   {outcome{1500 * ms, refused}, outcome{never, nil}, outcome{1500 * ms, refused}, 1},
		"RefusedSpares": {outcome{never, nil}, outcome{ms, refused}, outcome{limit, context.DeadlineExceeded}, 9},
	} {
		synctest.Test(t, func(t *testing.T) {
			var dials, open atomic.Int32
			dial := func(o outcome) netDialFunc {
				return func(ctx context.Context) (net.Conn, error) {
					dials.Add(1)
					began := time.Now()
					wait, cancel := context.WithTimeout(ctx, o.after)
					defer cancel()
					<-wait.Done()
					if time.Since(began) < o.after {
						return nil, ctx.Err()
					}
					if o.err != nil {
						return nil, o.err
					}
					open.Add(1)
					return countedConn{open: &open}, nil
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			began := time.Now()
			conn, err := dialWithSpareDials(ctx, dial(c.first), dial(c.spare), func() bool { return true })
			require.Equal(t, c.want, outcome{time.Since(began), err}, name)
			require.Equal(t, 1+c.spares, dials.Load(), name)
			if err == nil {
				require.NoError(t, conn.Close())
			}
			require.Zero(t, open.Load(), name)
		})
	}
}
