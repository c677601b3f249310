package libraries

import (
	"context"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/sqltx"
)

var redlatchLibrary = &Library{
	Name:      "redlatch",
	About:     "Redlatch, with its default settings",
	Requests:  requests(redlatchService(config.Config{})),
	Pairs:     redlatchPairs(config.Config{}),
	NoHandOff: redlatchPairs(config.Config{HandOffLimit: config.NoHandOff}),
	Fair:      true, Waits: true, Replicates: true,
	HandOff: handOff(redlatchProcesses),
	Sets:    redlatchOfKind(Plain),
	OfKind:  redlatchOfKind,
	Permits: openRedlatchPermits,
	Service: redlatchService(config.Config{}),
	Job:     redlatchJob,

	Nested:    redlatchSections(nestedSection),
	Transfers: redlatchSections(transferSection),
	Writes:    writersOf(redlatchWriter(sqltx.InRows[int64], "lock:stock:", "stock")),
	Footprint: redlatchFootprint,
}

var shedWhenSlowLibrary = &Library{
	Name:    "shedwhenslow",
	About:   "Redlatch with ShedWhenSlow",
	Service: redlatchService(config.Config{LoadShedding: config.ShedWhenSlow}),
}

func redlatchPairs(cfg config.Config) Opener {
	return inProcess(func(ctx context.Context, s Servers) (client, error) {
		c, err := openRedlatch(ctx, s, cfg)
		if err != nil {
			return client{}, err
		}
		section := func(name string, fair bool) section {
			var lock redlatch.Locker = rlock.New(c, name)
			if fair {
				lock = fairlock.New(c, name)
			}
			return func(ctx context.Context) error {
				hold, err := lock.Lock(ctx)
				if err != nil {
					return err
				}
				return hold.Unlock(ctx)
			}
		}
		return client{section, c.Close}, nil
	})
}

func openRedlatch(ctx context.Context, s Servers, cfg config.Config) (*redlatch.Client, error) {
	cfg.Servers = config.Single("redis://" + s.Master)
	if s.Replica != "" {
		cfg.Servers = config.MasterSlave("redis://"+s.Master, "redis://"+s.Replica)
	}
	if s.Cluster != nil {
		cfg.Servers = config.Cluster(s.Cluster...)
	}
	return redlatch.Open(ctx, cfg)
}
