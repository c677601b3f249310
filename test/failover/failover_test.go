package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// failing start the topologies that replace a dead master by themselves.
var failing = map[string]func(t testing.TB) redistest.FailoverServers{
	"Cluster": func(t testing.TB) redistest.FailoverServers { t.Helper(); return redistest.StartCluster(t) },
	"Sentinel": func(t testing.TB) redistest.FailoverServers {
		t.Helper()
		return redistest.StartSentinel(t, redistest.WithReplicas(1))
	},
}

// eachFailing runs a test on each of these.
func eachFailing(t *testing.T, test func(d *deployment), changes ...func(*config.Config)) {
	t.Helper()
	for name, start := range failing {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newDeployment(t, start(t), append([]func(*config.Config){syncWithin(fixture.Patience)}, changes...)...))
		})
	}
}

// A lock that was free when its master died can be had by everybody, and not only by who had it
// last, as soon as there is a new master.
func TestFreeLockCanBeHadAsSoonAsThereIsAMaster(t *testing.T) {
	t.Parallel()
	eachFailing(t, func(d *deployment) {
		d.Release(d.Take(d.Lock()))
		dead := d.master()
		dead.Kill(d)
		one, two := d.Start(d.Lock()), d.Start(d.OtherLock())
		newMaster := d.AwaitNewMaster(d, dead)
		for range 2 {
			select {
			case <-one.Done:
				d.Release(one.Succeeds())
				one = two
			case <-two.Done:
				d.Release(two.Succeeds())
				two = one
			}
		}
		d.nothingOn(newMaster)
	})
}

// What a failover can lose: a lock that no replica was waited for. Another owner gets it; the first
// one is told by its next renewal, and its release frees nothing of the other's.
func TestHolderLearnsThatAFailoverLostItsLock(t *testing.T) {
	t.Parallel()
	eachFailing(t, func(d *deployment) {
		hold := d.Take(d.Lock())
		dead := d.master()
		dead.Kill(d)
		newMaster := d.AwaitNewMaster(d, dead)
		newMaster.Do(d, "DEL", fixture.LockName) // should it have come to know of the lock
		second := d.Take(d.OtherLock())
		d.RequireLost(hold, "the server has no such holder")
		require.ErrorIs(d, hold.Unlock(context.Background()), redlatch.ErrLost)
		require.NoError(d, second.Err())
		d.Release(second)
	}, func(c *config.Config) {
		c.CheckLockSyncedSlaves = config.SyncedSlavesOff
		c.LockWatchdogTimeout = 24 * time.Second // longer than a failover takes, so that it is no trust that ends
	})
}

func TestLogInsOfSentinels(t *testing.T) {
	t.Parallel()
	const data, watch = "s3cret", "s3cret-watch"
	credentials := func(_ context.Context, server config.CredentialsContext) (config.Credentials, error) {
		if server.Sentinel {
			return config.Credentials{Password: watch}, nil
		}
		return config.Credentials{Password: data}, nil
	}
	for name, c := range map[string]struct {
		sentinels string
		cfg       config.Config
		refusal   string
	}{
		"Own":     {watch, config.Config{Password: data, SentinelPassword: watch}, ""},
		"None":    {"", config.Config{Password: data}, ""},
		"Same":    {data, config.Config{Password: data}, ""},                  // as Redisson, which tries that of the servers
		"OfAUser": {data, config.Config{Username: "app", Password: data}, ""}, // only the servers know the user
		"Useless": {"", config.Config{Password: data, SentinelUsername: "unknown", SentinelPassword: watch}, ""},
		"Asked":   {watch, config.Config{Credentials: credentials}, ""},
		"Wrong":   {watch, config.Config{Password: data, SentinelPassword: "wrong"}, "SentinelPassword"},
		"Missing": {watch, config.Config{Password: data}, "SentinelPassword"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options := []redistest.Option{redistest.WithReplicas(0), redistest.WithPassword(data), redistest.WithUser("app on >" + data + " ~* &* +@all")}
			if c.sentinels != "" {
				options = append(options, redistest.WithSentinelPassword(c.sentinels))
			}
			s := redistest.StartSentinel(t, options...)
			c.cfg.Servers = s.Servers()
			if c.refusal != "" {
				require.ErrorContains(t, fixture.OpenRefused(t, c.cfg), c.refusal)
				return
			}
			client, err := redlatch.Open(t.Context(), redistest.Unhurried(c.cfg))
			require.NoError(t, err)
			require.NoError(t, client.Close())
		})
	}
}
