package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/redlatch/redlatch/bench/internal/delay"
	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	// startName is what the flag -cases calls this measurement.
	startName = "start of a client"
	// startRoundTrip is so long that CPU time hardly adds to the count of round trips.
	startRoundTrip = 20 * time.Millisecond
	// startRounds is the highest number of rounds. A count of round trips hardly varies.
	startRounds = 5
	// startLimit lets each library sit out a few of its dial timeouts.
	startLimit = time.Minute
	// startTag puts a lock on the first of three masters, whatever prefix a library adds.
	startTag = "{b}"
)

// start has the times from opening a client to its first lock.
type start struct {
	Run    runOfPart
	Rounds int
	Rows   []startRow
}

type startRow struct {
	Title     string
	RoundTrip time.Duration              // 0: the network adds no delay
	Times     map[string][]time.Duration // by library
}

// startCase is the set-up for one row.
type startCase struct {
	title     string
	servers   config.Servers
	dial      libraries.Dialer
	roundTrip time.Duration
}

// start measures each topology. Its sentinels and its cluster run only meanwhile, so that they take
// no CPU time from other cases.
func (s *session) start(ctx context.Context) (err error) {
	fmt.Printf("\n%s\n", startName)
	sentinel, err := redistest.LaunchSentinel(ctx, redistest.Steady())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sentinel.Close()) }()
	cluster, err := redistest.LaunchCluster(ctx, redistest.Steady())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	nodes := cluster.Nodes()
	addresses := []string{s.servers.single.Addr(), s.servers.master.Addr()}
	for _, node := range slices.Concat(sentinel.Nodes(), sentinel.Sentinels(), nodes) {
		addresses = append(addresses, node.Addr())
	}
	network, err := delay.NewNetwork(ctx, addresses, startRoundTrip)
	if err != nil {
		return err
	}
	defer network.Close()

	rounds := min(s.rounds, startRounds)
	seeds := config.Cluster(nodes[0].Addr(), nodes[1].Addr())
	s.report.Start = &start{Run: s.report.run(), Rounds: rounds}
	for _, c := range []startCase{
		{"`Single`", config.Single(s.servers.single.Addr()), network.Dial, startRoundTrip},
		{"`Primary`", config.Primary(s.servers.master.Addr()), network.Dial, startRoundTrip},
		{"Sentinel", sentinel.Servers(), network.Dial, startRoundTrip},
		{"3-master cluster", seeds, network.Dial, startRoundTrip},
		{"unrelated master silent, no delay", seeds, dialExcept(nodes[2].Addr()), 0},
	} {
		row := startRow{Title: c.title, RoundTrip: c.roundTrip, Times: map[string][]time.Duration{}}
		for _, l := range s.libraries {
			if l.Job == nil {
				continue
			}
			times, failure := c.measure(ctx, l.Job, rounds)
			if failure != nil {
				err = errors.Join(err, fmt.Errorf("%s, %s: %w", c.title, l.Name, failure))
				continue
			}
			row.Times[l.Name] = times
			fmt.Printf("%-35s %-12s %s\n", c.title, l.Name, row.Cell(l.Name))
		}
		s.report.Start.Rows = append(s.report.Start.Rows, row)
	}
	return err
}

// measure returns the time to the lock in each round. An extra first job loads the scripts.
func (c startCase) measure(ctx context.Context, job libraries.Job, rounds int) ([]time.Duration, error) {
	times := make([]time.Duration, 1+rounds)
	for i := range times {
		err := within(ctx, startLimit, func(ctx context.Context) error {
			began := time.Now()
			return job(ctx, c.servers, c.dial, startTag+rand.Text(), func() { times[i] = time.Since(began) })
		})
		if err != nil {
			return nil, err
		}
	}
	return times[1:], nil
}

// dialExcept connects directly, but the silent address never answers, like a vanished host.
func dialExcept(silent string) libraries.Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == silent {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}
