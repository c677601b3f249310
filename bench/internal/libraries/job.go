package libraries

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// Job opens a client, calls work under a free lock, unlocks, and closes the client.
type Job func(ctx context.Context, servers config.Servers, dial Dialer, name string, work func()) error

// Dialer makes all connections of a Job.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

func redlatchJob(ctx context.Context, servers config.Servers, dial Dialer, name string, work func()) error {
	c, err := redlatch.Open(ctx, config.Config{Servers: servers, Dialer: dial})
	if err != nil {
		return err
	}
	defer c.Close()
	hold, err := rlock.New(c, name).Lock(ctx)
	if err != nil {
		return err
	}
	work()
	return hold.Unlock(ctx)
}

func redislockJob(ctx context.Context, servers config.Servers, dial Dialer, name string, work func()) error {
	c := redis.NewUniversalClient(&redis.UniversalOptions{
		Addrs: hostPorts(servers), MasterName: servers.MasterName(),
		IsClusterMode: servers.Mode() == config.ModeCluster, Dialer: dial,
	})
	defer c.Close()
	lock, err := redislock.Obtain(ctx, c, name, lease, nil)
	if err != nil {
		return err
	}
	work()
	return lock.Release(ctx)
}

func rueidislockJob(ctx context.Context, servers config.Servers, dial Dialer, name string, work func()) error {
	locks, err := newRueidisLocker(rueidis.ClientOption{
		InitAddress: hostPorts(servers), Sentinel: rueidis.SentinelOption{MasterSet: servers.MasterName()},
		ForceSingleClient: servers.Mode() == config.ModeSingle || servers.Mode() == config.ModeMasterSlave,
		DialCtxFn: func(ctx context.Context, address string, _ *net.Dialer, _ *tls.Config) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, rueidis.DefaultDialTimeout)
			defer cancel()
			return dial(ctx, "tcp", address)
		},
	})
	if err != nil {
		return err
	}
	defer locks.Close()
	_, unlock, err := locks.WithContext(ctx, name)
	if err != nil {
		return err
	}
	work()
	unlock()
	return nil
}

func hostPorts(servers config.Servers) (all []string) {
	for _, address := range servers.Addresses() {
		all = append(all, address.Addr)
	}
	return all
}
