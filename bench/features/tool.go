package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// toolCommands are the rows of the table. The lock order:0 is held, and the lock job is free.
var toolCommands = []string{"ls", "ls --limit 0", "top --for 1ms", "doctor", "inspect order:0", "run job -- true"}

// toolLab is a cluster with held locks, and the tool's program.
type toolLab struct {
	cluster *redistest.Cluster
	client  *redlatch.Client
	program string
	held    int
}

func toolTable(ctx context.Context, size load) (_ string, err error) {
	folder, err := os.MkdirTemp("", "redlatch-features")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(folder)
	l := toolLab{program: filepath.Join(folder, "redlatch")}
	if _, err = execute(ctx, "go", "-C", "..", "build", "-o", l.program, "./cmd/redlatch"); err != nil {
		return "", err
	}
	l.cluster, err = redistest.LaunchCluster(ctx, redistest.WithReplicas(0), redistest.Steady())
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.cluster.Close()) }()
	l.client, err = redlatch.Open(ctx, config.Config{Servers: l.cluster.Servers()})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.client.Close()) }()
	few, err := l.measure(ctx, size.locks, size.rounds)
	if err != nil {
		return "", err
	}
	many, err := l.measure(ctx, 10*size.locks, size.rounds)
	if err != nil {
		return "", err
	}
	var table strings.Builder
	fmt.Fprintf(&table, "| command, with %d → %d locks | tool ms | server ms | scripts | commands |\n", size.locks, 10*size.locks)
	table.WriteString("| --- | ---: | ---: | ---: | ---: |\n")
	for i, command := range toolCommands {
		both := func(q quantity, unit float64) string {
			return fmt.Sprintf("%.0f → %.0f", few[i].median(q)/unit, many[i].median(q)/unit)
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s | %s |\n", command, both(clientTime, 1e3), both(serverTime, 1e3), both(scripts, 1), both(commands, 1))
	}
	return table.String(), nil
}

// measure takes further locks until so many are held, and returns the costs of toolCommands.
func (l *toolLab) measure(ctx context.Context, locks, times int) ([]rounds, error) {
	for ; l.held < locks; l.held++ { // a fixed lease needs no renewals, which the meter would count
		if _, err := rlock.New(l.client, "order:"+strconv.Itoa(l.held)).Lock(ctx, redlatch.WithLease(time.Hour)); err != nil {
			return nil, err
		}
	}
	var m meter
	for _, node := range l.cluster.Nodes() {
		m = append(m, &node.Endpoint)
	}
	costs := make([]rounds, len(toolCommands))
	for range times {
		for i, command := range toolCommands {
			words := strings.Fields(command)
			args := append([]string{words[0], "--cluster", "--redis", l.cluster.Addresses()[0]}, words[1:]...)
			var used time.Duration
			c, err := m.measure(1, func() (err error) {
				used, err = execute(ctx, l.program, args...)
				return err
			})
			if err != nil {
				return nil, err
			}
			c[clientTime] = float64(used.Microseconds())
			costs[i] = append(costs[i], c)
		}
	}
	return costs, nil
}

// execute runs a program, and returns its processor time.
func execute(ctx context.Context, program string, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the programs are go and the tool
	out, err := cmd.CombinedOutput()
	// doctor exits with 1 after warnings, and this cluster has neither replicas nor persistence.
	onlyWarned := args[0] == "doctor" && cmd.ProcessState.ExitCode() == 1 && bytes.Contains(out, []byte("locks are held"))
	if err != nil && !onlyWarned {
		return 0, fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}
