package open_test

import (
	"context"
	"errors"
	"runtime"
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

// vault has the password that changes.
type vault struct {
	password atomic.Value
	lasts    time.Duration // of a log-in; 0: for ever
	fails    atomic.Bool
	asked    atomic.Int32
}

func newVault(password string) *vault {
	v := &vault{}
	v.password.Store(password)
	return v
}

func (v *vault) use(c *config.Config) {
	c.Username = "app"
	c.Credentials = func(context.Context, config.CredentialsContext) (config.Credentials, error) {
		v.asked.Add(1)
		if v.fails.Load() {
			return config.Credentials{}, errors.New("the vault is sealed")
		}
		answer := config.Credentials{Password: v.password.Load().(string)}
		if v.lasts > 0 {
			answer.Expires = time.Now().Add(v.lasts)
		}
		return answer, nil
	}
}

// The server has the new password, and has ended all connections, before the vault has it.
func TestRotatedPasswordLosesNoHold(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("app on >s3cret-1 ~* &* +@all"))
	v, seen := newVault("s3cret-1"), make(fixture.Events, 10_000)
	r := &fixture.Fixture{T: t, Server: server}
	r.Client = fixture.Observed(t, "redis://"+server.Addr(), seen, fixture.Watchdog(fixture.PatientWatchdog), v.use, func(c *config.Config) {
		c.RetryAttempts, c.RetryDelay = 1000, config.Delay{Min: 5 * time.Millisecond, Max: 20 * time.Millisecond}
	})
	hold := r.Take(r.Lock())
	server.Do(t, "ACL", "SETUSER", "app", "resetpass", ">s3cret-2")
	server.Do(t, "CLIENT", "KILL", "USER", "app")
	asked := v.asked.Load()
	call := r.Start(rlock.New(r.Client, "order:1002"))
	r.Until(func() bool { return v.asked.Load() > asked+2 }, "the vault is not asked again")
	v.password.Store("s3cret-2")
	r.Release(call.Succeeds())
	for len(seen) > 0 { // of the time before
		<-seen
	}
	seen.Await(t, redlatch.EventRenewed, fixture.LockName)
	require.NoError(t, hold.Err())
	r.Release(hold)
}

// Each node has several connections: for requests, for messages, and for what replicas acknowledge.
func TestAllConnectionsOfAClusterUseTheCredentials(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithMasters(1), redistest.WithReplicas(1), redistest.WithPassword("s3cret-1"), redistest.Steady())
	var servers []string
	for _, n := range cluster.Nodes() {
		servers = append(servers, "redis://"+n.Addr())
	}
	r := &fixture.Fixture{T: t, Server: cluster.MasterOf(t, fixture.LockName).Server}
	r.Client = fixture.Client(t, config.Config{Servers: config.Cluster(servers...)}, []func(*config.Config){fixture.Patient, newVault("s3cret-1").use, func(c *config.Config) { c.Username = "" }})
	hold, waiter := r.Take(r.Lock()), r.Start(r.Lock())
	// A cluster of one shard is listened to both ways, by plain and by sharded messages.
	r.Until(func() bool { return len(r.Server.Clients(t, "pubsub")) == 2 }, "the client does not listen both ways")
	r.Release(hold)
	r.Release(waiter.Succeeds())
}

// A log-in that expires is repeated on the connections that are there. They stay when that fails.
func TestLogInIsRepeatedBeforeItExpires(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("app on >s3cret-1 ~* &* +@all"))
	v, logs := newVault("s3cret-1"), &fixture.LogBuffer{}
	v.lasts = 100 * time.Millisecond // asked for once a second then
	r := &fixture.Fixture{T: t, Server: server}
	r.Client = fixture.Client(t, config.Config{Servers: config.Single("redis://" + server.Addr())}, []func(*config.Config){v.use}, logs.Option())
	hold, waiter := r.Take(r.Lock()), r.Start(r.Lock()) // there is a connection for messages, too
	r.Until(func() bool { return len(server.Clients(t, "pubsub")) == 1 }, "nobody listens")
	before := server.Clients(t, "pubsub")[0].ID
	r.Until(func() bool { return server.CommandStats(t)["auth"] >= 2 }, "nobody logs in again")
	v.password.Store("s3cret-wrong")
	r.Until(func() bool { return logs.Count("could not reauthenticate") > 0 }, "a wrong password is not reported")
	require.NotContains(t, logs.String(), "s3cret")
	require.Equal(t, before, server.Clients(t, "pubsub")[0].ID)
	r.Release(hold)
	r.Release(waiter.Succeeds())
}

func TestOpenSaysWhyThereAreNoCredentials(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("app on >s3cret-1 ~* &* +@all"))
	v := newVault("s3cret-2")
	cfg := config.Config{Servers: config.Single("redis://" + server.Addr())}
	v.use(&cfg)
	require.ErrorContains(t, fixture.OpenRefused(t, cfg), "rejected the username or password")
	v.fails.Store(true)
	for _, o := range [][]redistest.Option{nil, {redistest.WithPassword("s3cret-1")}} { // this one answers nobody without a log-in
		address := redistest.Start(t, o...).Addr()
		cfg.Servers = config.Single("redis://" + address)
		require.ErrorContains(t, fixture.OpenRefused(t, cfg), "connect to "+address+": Config.Credentials: the vault is sealed")
	}
}

// The function runs in a goroutine of the client, where nobody could recover from a panic.
func TestCredentialsThatPanicAreAnError(t *testing.T) {
	t.Parallel()
	for words, fault := range map[string]func(){"a bug in the vault": func() { panic("a bug in the vault") }, "exited its goroutine": runtime.Goexit} {
		err := fixture.OpenRefused(t, config.Config{
			Servers: config.Single(redistest.Start(t).URL()),
			Credentials: func(context.Context, config.CredentialsContext) (config.Credentials, error) {
				fault()
				return config.Credentials{}, nil
			},
		})
		require.ErrorContains(t, err, words)
	}
}

func TestCallsOfALazyClientDoNotHastenItsLogIns(t *testing.T) {
	t.Parallel()
	for _, sealed := range []bool{false, true} {
		fixture.Virtual(t, func(t *testing.T) {
			relay := redistest.NewRelay(t, redistest.Start(t))
			relay.OnRequest(func([]string) redistest.Action {
				return redistest.AnswerError("WRONGPASS invalid username-password pair")
			})
			v := newVault("expired")
			v.fails.Store(sealed)
			cfg := config.Config{Servers: config.Single(relay.URL()), LazyOpen: true, RetryDelay: config.Delay{Min: time.Second, Max: time.Second}}
			v.use(&cfg)
			lock := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName)
			for range 45 {
				_, err := lock.Lock(t.Context(), redlatch.WithWait(100*time.Millisecond))
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
				_, err = lock.TryLock(t.Context())
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
			}
			require.LessOrEqual(t, int(v.asked.Load()), 10, "in 4.5 s, with pauses of 0.5 to 1 s")
			v.fails.Store(false)
			relay.OnRequest(nil)
			fixture.Release(t, fixture.Take(t, lock, redlatch.WithWait(2*time.Second)))
		})
	}
}
