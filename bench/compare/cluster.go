package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	clusterMasters = 3
	// busOffset is how far the port of the cluster bus lies above the server's own port.
	busOffset = 10000
)

// cluster is a Redis Cluster whose nodes announce proxies, so that each round trip of a client or a
// replica takes as long as roundTrip.
type cluster struct {
	nodes   *redistest.Cluster
	proxies []*delay.Process // in the order of the nodes
}

// launchCluster starts a cluster with the given number of replicas for each master.
func launchCluster(ctx context.Context, replicas int) (*cluster, error) {
	nodes, err := redistest.LaunchCluster(ctx, redistest.WithMasters(clusterMasters), redistest.WithReplicas(replicas), redistest.Steady())
	if err != nil {
		return nil, err
	}
	c := &cluster{nodes: nodes}
	for _, n := range nodes.Nodes() {
		if err := c.announceProxy(ctx, n); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	if err := c.awaitProxies(ctx); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) announceProxy(ctx context.Context, n *redistest.Node) error {
	proxy, err := delay.Spawn(ctx, n.Addr(), roundTrip, 0)
	if err != nil {
		return err
	}
	c.proxies = append(c.proxies, proxy)
	port, err := strconv.Atoi(portOf(n.Addr()))
	if err != nil {
		return err
	}
	_, err = n.TryDo("CONFIG", "SET",
		"cluster-announce-port", portOf(proxy.Address), "cluster-announce-bus-port", strconv.Itoa(port+busOffset))
	return err
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // the address is that of a listener
	return port
}

// awaitProxies waits until every node knows all proxies, and each replica replicates through one.
func (c *cluster) awaitProxies(ctx context.Context) error {
	for i, n := range c.nodes.Nodes() {
		for _, proxy := range c.proxies {
			if err := awaitReply(ctx, n.Server, proxy.Address+"@", "CLUSTER", "NODES"); err != nil {
				return err
			}
		}
		if i < clusterMasters {
			continue
		}
		linked := "master_port:" + portOf(c.proxies[i%clusterMasters].Address) + "\r\nmaster_link_status:up"
		if err := awaitReplication(ctx, n.Server, linked); err != nil {
			return err
		}
	}
	return nil
}

// awaitReply repeats a command until its reply contains want, for a minute at most.
func awaitReply(ctx context.Context, s *redistest.Server, want string, command ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		reply, err := s.TryDo(command...)
		if err != nil || strings.Contains(reply.Text(), want) {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return fmt.Errorf("wait for %s: %w", want, context.Cause(ctx))
}

// masters returns the masters, and the addresses at which the libraries find them.
func (c *cluster) masters() (servers []*redistest.Server, addresses libraries.Servers) {
	for i, n := range c.nodes.Nodes()[:clusterMasters] {
		servers = append(servers, n.Server)
		addresses.Cluster = append(addresses.Cluster, "redis://"+c.proxies[i].Address)
	}
	return servers, addresses
}

// close ends the nodes and their proxies. It does nothing if c is nil.
func (c *cluster) close() error {
	if c == nil {
		return nil
	}
	for _, proxy := range c.proxies {
		proxy.Close()
	}
	return c.nodes.Close()
}
