package conn

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// A request can end at the same moment as its context.
func TestEndOfAContextDoesNotConcernTheNextRequest(t *testing.T) {
	server := redistest.Start(t)
	n := serverAt(t, server.Addr(), config.Config{})
	shared, err := n.Conn(t.Context())
	require.NoError(t, err)
	synchronous, err := n.synchronous.conn(t.Context())
	require.NoError(t, err)
	for _, c := range []*Conn{shared, synchronous} {
		ctx, cancel := context.WithCancel(t.Context())
		first, err := c.acquireSlot(ctx)
		require.NoError(t, err)
		c.watcher.check()
		c.watcher.check()
		cancel()
		<-first.Done()
		require.ErrorIs(t, first.Err(), context.Canceled)
		first.release()
		require.ErrorIs(t, first.Err(), context.Canceled, "a borrowed client may still have it")
		next, err := c.acquireSlot(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.wire.synchronous, next.conn != c, "only a connection without other requests ends with one")
		require.NoError(t, next.Err())
		require.NoError(t, next.conn.Client.Do(next, next.conn.B().Ping().Build()).Error())
		next.release()
	}
}

// stuck is a context of a user whose Done does not return.
type stuck struct {
	context.Context
	asked, resume chan struct{}
}

func (s stuck) Done() <-chan struct{} {
	select {
	case s.asked <- struct{}{}:
	default:
	}
	<-s.resume
	return nil
}

func TestContextThatBlocksHoldsUpNoOtherRequest(t *testing.T) {
	server := redistest.Start(t)
	c, err := serverAt(t, server.Addr(), config.Config{}).Conn(t.Context())
	require.NoError(t, err)
	blocks := stuck{t.Context(), make(chan struct{}, 1), make(chan struct{})}
	defer close(blocks.resume)
	first, err := c.acquireSlot(blocks)
	require.NoError(t, err)
	defer first.release()
	c.watcher.check()
	c.watcher.check()
	<-blocks.asked
	ctx, cancel := context.WithCancel(t.Context())
	second, err := c.acquireSlot(ctx)
	require.NoError(t, err)
	defer second.release()
	cancel()
	<-second.Done()
}
