package delay

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// These tell a process that it is a proxy.
const (
	serverEnv    = "REDLATCH_BENCH_PROXY"
	redisEnv     = "REDLATCH_BENCH_REDIS"
	roundTripEnv = "REDLATCH_BENCH_ROUND_TRIP"
	scriptsEnv   = "REDLATCH_BENCH_SCRIPTS"
)

// Process is a proxy in a process of its own, so that its CPU time does not count as a client's.
type Process struct {
	Address string // host:port
	command *exec.Cmd
	stdin   io.Closer // the process ends with it
}

// Spawn starts a proxy that makes each round trip to a server so long. It limits the server to so
// many scripts a second, unless that is 0.
func Spawn(ctx context.Context, server string, roundTrip time.Duration, scripts int) (*Process, error) {
	return spawn(ctx, server, server, roundTrip, scripts)
}

// SpawnForDatabase is Spawn for a server that answers no PING. The proxy measures its own overhead
// with a Redis on the same machine.
func SpawnForDatabase(ctx context.Context, server, redis string, roundTrip time.Duration) (*Process, error) {
	return spawn(ctx, server, redis, roundTrip, 0)
}

func spawn(ctx context.Context, server, redis string, roundTrip time.Duration, scripts int) (*Process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &Process{command: exec.CommandContext(context.WithoutCancel(ctx), program)} //nolint:gosec // it is this very program
	p.command.Env = append(os.Environ(), serverEnv+"="+server, redisEnv+"="+redis, roundTripEnv+"="+roundTrip.String(),
		scriptsEnv+"="+strconv.Itoa(scripts), "GOMAXPROCS=64")
	p.command.Stderr = os.Stderr
	p.stdin, err = p.command.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := p.command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.command.Start(); err != nil {
		return nil, err
	}
	address, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("start a proxy: %w", err)
	}
	p.Address = strings.TrimSpace(address)
	return p, nil
}

// Close ends the process, which writes its own errors to stderr.
func (p *Process) Close() {
	_ = p.stdin.Close()
	_ = p.command.Wait()
}

// Serve must be called first by each program that calls Spawn. In the process that Spawn has
// started, it runs the proxy, and ends the process.
func Serve() {
	server := os.Getenv(serverEnv)
	if server == "" {
		return
	}
	if err := serve(context.Background(), server); err != nil {
		fmt.Fprintln(os.Stderr, "proxy:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serve(ctx context.Context, server string) error {
	roundTrip, err := time.ParseDuration(os.Getenv(roundTripEnv))
	if err != nil {
		return err
	}
	scripts, err := strconv.Atoi(os.Getenv(scriptsEnv))
	if err != nil {
		return err
	}
	overhead, err := Overhead(ctx, os.Getenv(redisEnv))
	if err != nil {
		return err
	}
	p, err := Start(ctx, server)
	if err != nil {
		return err
	}
	defer p.Close()
	p.Add(roundTrip - overhead)
	if scripts > 0 {
		p.Limit(scripts)
	}
	fmt.Println(p.Address())
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
