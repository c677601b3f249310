package faults_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// All connections of an idle client die, and nothing tells it. The server is well, so the next call
// succeeds, although the client may not retry. The watchdog timeout decides how long the client
// listens to a silent connection: about two seconds.
func TestCallsOfAnIdleClientGetNewConnections(t *testing.T) {
	t.Parallel()
	calls := map[string]func(c *redlatch.Client, name string) error{
		"Ping": func(c *redlatch.Client, _ string) error { return c.Ping(context.Background()) },
		"IsLocked": func(c *redlatch.Client, name string) error {
			_, err := rlock.New(c, name).IsLocked(context.Background())
			return err
		},
		"Lock": func(c *redlatch.Client, name string) error {
			return redlatch.Do(context.Background(), rlock.New(c, name), func(context.Context) error { return nil })
		},
	}
	for kind, lock := range fixture.EveryKind() {
		calls["TryLock "+kind] = func(c *redlatch.Client, name string) error {
			hold, err := lock(c, name).TryLock(context.Background())
			if err != nil {
				return err
			}
			return hold.Unlock(context.Background())
		}
	}
	master := redistest.StartReplicated(t, 1).Master()
	var all sync.WaitGroup // they mostly sleep, so all run at once
	defer all.Wait()
	for mode, servers := range map[string]func(string) config.Servers{
		"Single": config.Single, "Replicated": func(url string) config.Servers { return config.Replicated(url) },
	} {
		for _, death := range []string{"reset", "silence"} {
			for name, call := range calls {
				name := mode + "/" + death + "/" + name
				all.Go(func() {
					t.Run(name, func(t *testing.T) {
						nat := newNAT(t, master.Addr(), death == "reset")
						client := fixture.Client(t, config.Config{Servers: servers(nat.url), RetryAttempts: config.NoRetry,
							LockWatchdogTimeout: fixture.PatientWatchdog, ScanInterval: time.Hour}, nil)
						for range 3 { // until it has all its connections
							require.NoError(t, calls["Lock"](client, name))
						}
						time.Sleep(1100 * time.Millisecond) // it is idle then
						nat.forget()
						require.NoError(t, call(client, name))
						require.Zero(t, master.Do(t, "EXISTS", name).Int())
					})
				})
			}
		}
	}
}

// nat passes connections on to a server, and can forget them. Nobody notices that before the client
// sends something, which is then lost, or ends the connection.
type nat struct {
	url       string
	forgotten atomic.Int64 // how often
}

func (n *nat) forget() { n.forgotten.Add(1) }

func newNAT(t *testing.T, server string, resets bool) *nat {
	t.Helper()
	n := new(nat)
	n.url = "redis://" + fixture.ListenWith(t, func(client net.Conn) {
		back, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		born := n.forgotten.Load()
		go func() { _, _ = io.Copy(client, back) }()
		go func() {
			defer client.Close()
			defer back.Close()
			buffer := make([]byte, 1<<16)
			for {
				size, err := client.Read(buffer)
				known := n.forgotten.Load() == born
				if err != nil || !known && resets {
					return
				}
				if known {
					_, _ = back.Write(buffer[:size])
				}
			}
		}()
	})
	return n
}
