package memredis_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/rlock"
)

func TestClientsLockOverTheNetwork(t *testing.T) {
	t.Parallel()
	server := memredis.New(memredis.System{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var served sync.WaitGroup
	defer served.Wait()
	defer listener.Close()
	served.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			served.Go(func() { server.Serve(conn) })
		}
	})

	count := 0
	var workers sync.WaitGroup
	var clients []*redlatch.Client
	defer func() {
		for _, client := range clients {
			_ = client.Close()
		}
	}()
	for range 2 {
		client, err := redlatch.Open(t.Context(), config.Config{Servers: config.Single("redis://" + listener.Addr().String()), Timeout: time.Minute})
		require.NoError(t, err)
		clients = append(clients, client)
		for range 4 {
			workers.Go(func() {
				for range 10 {
					err := redlatch.Do(t.Context(), rlock.New(client, "order:1"), func(context.Context) error {
						count++ // the race detector knows of no other lock
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
	}
	workers.Wait()
	require.Equal(t, 80, count)
	// After an overtaken waiter, the wait list's header outlives the last release for a moment.
	for _, key := range server.Keys() {
		require.Equal(t, config.UnlockLatchPrefix+":{order:1}:line", key)
		ttl, err := server.Do("PTTL", key)
		require.NoError(t, err)
		require.NotEqualValues(t, -1, ttl, "the wait list has no TTL")
	}
}
