package topology

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/memredis"
)

// distant is a server's end of a connection.
type distant struct {
	net.Conn
	roundTrip time.Duration
}

func (c distant) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil {
		time.Sleep(c.roundTrip)
	}
	return n, err
}

// serveShard starts a server that knows sharded messages, or not.
func serveShard(address string, roundTrip time.Duration, sharded bool) {
	server := memredis.New(memredis.System{})
	server.Intercept(func(args []string) (any, bool) {
		if sharded {
			return []any{}, args[0] == "PUBSUB"
		}
		return memredis.Error("ERR unknown command"), args[0] == "PUBSUB" || args[0] == "SPUBLISH"
	})
	conn.ConnectTo(address, func(context.Context) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go server.Serve(distant{theirs, roundTrip})
		return ours, nil
	})
}

// The only shard is upgraded by a failover. No scan waits as long as the new master's answers take.
func TestDistantNewMasterIsHeardOnItsMessages(t *testing.T) {
	for _, roundTrip := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const older, newer = "127.113.0.7:1", "127.113.0.7:2"
				serveShard(older, 0, false)
				serveShard(newer, roundTrip, true)
				top := bare(t, config.Config{Servers: config.Cluster("redis://" + older)})
				for _, master := range []string{older, newer} {
					top.discovery = scanFunc(func(context.Context) (layout.Draft, error) {
						return layout.Draft{Masters: []string{master}, Slots: slices.Repeat([]uint16{1}, config.Slots)}, nil
					})
					for range 5 {
						_, err := top.refresher.refresh(t.Context())
						require.NoError(t, err)
						time.Sleep(5 * time.Second)
					}
					require.Equal(t, master == newer, top.Sharded("lock"), "sharded")
					require.Equal(t, master == newer, top.BothWays("lock"), "both ways")
				}
			})
		})
	}
}
