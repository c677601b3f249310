package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	zoneMasters = 30
	zoneClients = 2 // more clients of Redisson would need too many connections for one machine
	// zoneLockEvery is the pause between the locks of one client, and zoneDeadline their time.
	zoneLockEvery = 100 * time.Millisecond
	zoneDeadline  = 2 * time.Second
	// The counting starts zoneSettles after the last promotion, and lasts for zoneCounted.
	zoneSettles = 25 * time.Second
	zoneCounted = 15 * time.Second
)

// zones measures each library on a new cluster that loses a third of its nodes.
func (b *bench) zones(ctx context.Context) error {
	var errs []error
	for _, library := range b.plan.libraries {
		b.progress(library, "opens")
		c, err := redistest.LaunchCluster(ctx, redistest.WithMasters(zoneMasters), redistest.WithConfig("cluster-node-timeout", "15000"))
		if err != nil {
			return err
		}
		errs = append(errs, b.zone(ctx, library, c), c.Close())
	}
	return errors.Join(errs...)
}

func (b *bench) zone(ctx context.Context, library string, c *redistest.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, 2*overtime)
	load := &zoneLoad{}
	defer load.running.Wait()
	defer cancel()
	open, err := b.opener(library)
	if err != nil {
		return err
	}
	seed := c.Addresses()[:1]
	f := &failover{servers: config.Cluster(seed...), yaml: "clusterServersConfig:\n  nodeAddresses:\n" + yamlList(seed)}
	for i := range zoneClients {
		newOwner, closeClient, err := open(ctx, "zone "+strconv.Itoa(i), f)
		if err != nil {
			return err
		}
		load.running.Go(func() {
			load.run(ctx, newOwner)
			_ = closeClient(context.WithoutCancel(ctx)) // the figures are complete
		})
	}
	if err := b.countZone(ctx, "zone, healthy: ", library, c.Nodes(), load); err != nil {
		return err
	}
	b.progress(library, "loses a zone")
	living, err := killZone(ctx, c.Nodes())
	if err != nil {
		return err
	}
	return b.countZone(ctx, "zone, lost: ", library, living, load)
}

// killZone kills the last third of the masters and the replicas of the middle third, and waits for
// the promotions. nodes has all masters first, and then their replicas in the same order.
func killZone(ctx context.Context, nodes []*redistest.Node) (living []*redistest.Node, err error) {
	thirds := slices.Collect(slices.Chunk(nodes, zoneMasters/3))
	for _, n := range slices.Concat(thirds[2], thirds[4]) {
		if err := syscall.Kill(n.PID(), syscall.SIGKILL); err != nil {
			return nil, err
		}
	}
	return slices.Concat(thirds[0], thirds[1], thirds[3], thirds[5]), poll(ctx, time.Second, func() (bool, error) {
		return !slices.ContainsFunc(thirds[5], func(n *redistest.Node) bool { return !isMaster(n) }), nil
	})
}

// zoneLoad takes free locks in random slots, and counts the calls.
type zoneLoad struct {
	running       sync.WaitGroup
	calls, failed atomic.Int64
}

func (l *zoneLoad) run(ctx context.Context, newOwner func(name string) owner) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for sleep(ctx, zoneLockEvery) == nil {
		calls.Go(func() {
			limit, cancel := context.WithTimeout(ctx, zoneDeadline)
			defer cancel()
			o := newOwner(fmt.Sprint(lockPrefix, rand.Int64()))
			if o.lock(limit) != nil || o.unlock(limit) != nil {
				l.failed.Add(1)
			}
			l.calls.Add(1)
		})
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// countZone lets the clients settle, and then records what each of them costs the nodes.
func (b *bench) countZone(ctx context.Context, phase, library string, nodes []*redistest.Node, load *zoneLoad) error {
	if err := sleep(ctx, zoneSettles); err != nil {
		return err
	}
	before, errBefore := readCosts(nodes)
	calls, failed := load.calls.Load(), load.failed.Load()
	errSleep := sleep(ctx, zoneCounted)
	after, errAfter := readCosts(nodes)
	if err := errors.Join(errBefore, errSleep, errAfter); err != nil {
		return err
	}
	b.redis = after.version
	clientSeconds := zoneClients * after.at.Sub(before.at).Seconds()
	b.sheet.Number(phase+"queries", library, float64(after.queries-before.queries)/clientSeconds, "/s")
	b.sheet.Number(phase+"time of the queries", library, float64(after.micros-before.micros)/1000/clientSeconds, "ms")
	b.sheet.Count(phase+"connections", library, after.connections/zoneClients, "connections")
	b.sheet.Count(phase+"calls", library, int(load.calls.Load()-calls), "calls")
	b.sheet.Count(phase+"failed", library, int(load.failed.Load()-failed), "calls")
	return nil
}

// costs are the sums of the nodes' own counters.
type costs struct {
	at                           time.Time
	version                      string
	queries, micros, connections int
}

var topologyQueries = regexp.MustCompile(`cmdstat_cluster\|(?:nodes|slots|shards):calls=(\d+),usec=(\d+)`)

func readCosts(nodes []*redistest.Node) (costs, error) {
	number := func(digits string) int {
		n, _ := strconv.Atoi(digits)
		return n
	}
	sum := costs{at: time.Now()}
	for _, n := range nodes {
		reply, err := n.TryDo("INFO", "all")
		if err != nil {
			return sum, err
		}
		info := layout.Info(reply.Text())
		sum.version = info.Field("redis_version")
		sum.connections += number(info.Field("connected_clients")) - 1 // without this reader
		for _, found := range topologyQueries.FindAllStringSubmatch(reply.Text(), -1) {
			sum.queries += number(found[1])
			sum.micros += number(found[2])
		}
	}
	return sum, nil
}
