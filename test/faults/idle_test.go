package faults_test

import (
	"context"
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
// succeeds, although the client may not retry.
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
	for mode, servers := range map[string]func(string) config.Servers{
		"Single": config.Single, "Replicated": func(url string) config.Servers { return config.Replicated(url) },
	} {
		for death, action := range map[string]redistest.Action{"reset": redistest.CutRequest(), "silence": redistest.SwallowRequest()} {
			for name, call := range calls {
				t.Run(mode+"/"+death+"/"+name, func(t *testing.T) {
					t.Parallel()
					fixture.Virtual(t, func(t *testing.T) {
						master := redistest.StartReplicated(t, 1).Master()
						nat := redistest.NewRelay(t, master)
						client := fixture.Client(t, config.Config{Servers: servers(nat.URL()), RetryAttempts: config.NoRetry, ScanInterval: time.Hour}, nil)
						for range 3 { // until it has all its connections
							require.NoError(t, calls["Lock"](client, name))
						}
						time.Sleep(1100 * time.Millisecond) // it is idle then
						nat.Forget(action)
						require.NoError(t, call(client, name))
						require.Zero(t, master.Do(t, "EXISTS", name).Int())
					})
				})
			}
		}
	}
}
