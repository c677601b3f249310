package libraries

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// masterEnv tells a process that it is a taker, and where its server is.
const masterEnv = "REDLATCH_BENCH_TAKER"

// ServeTaker must be called first by each program that measures hand-offs. In the processes that
// these start of themselves, it takes locks as told on stdin, and ends the process.
func ServeTaker() {
	master := os.Getenv(masterEnv)
	if master == "" {
		return
	}
	// It waits for work as a service does, in the network poller. A blocking read of stdin delays
	// messages by up to 10 ms. Then the message of an old release would wake the next Lock.
	err := syscall.SetNonblock(syscall.Stdin, true)
	if err == nil {
		err = serveTaker(master, os.NewFile(0, "stdin"), os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "taker:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// request is a line on the stdin of a taker. Its answer is a visit.
type request struct {
	Name string
	Hold time.Duration
}

func serveTaker(master string, in io.Reader, out io.Writer) error {
	ctx := context.Background()
	client, err := openRedlatch(ctx, Servers{Master: master}, config.Config{})
	if err != nil {
		return err
	}
	requests, visits := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var r request
		if err := requests.Decode(&r); err != nil {
			return errors.Join(ignoreEOF(err), client.Close())
		}
		v, err := visitLock(ctx, rlock.New(client, r.Name), r.Hold)
		if err == nil {
			err = visits.Encode(v)
		}
		if err != nil {
			return errors.Join(err, client.Close())
		}
	}
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// processTaker is Redlatch in a process of its own.
type processTaker struct {
	command *exec.Cmd
	stdin   io.WriteCloser
	stdout  *json.Decoder
}

func redlatchProcesses(ctx context.Context, s Servers) (takers []taker, err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for range 2 {
		t := &processTaker{command: exec.CommandContext(context.WithoutCancel(ctx), program)} //nolint:gosec // it is this very program
		t.command.Env = append(os.Environ(), masterEnv+"="+s.Master)
		t.command.Stderr = os.Stderr
		t.stdin, err = t.command.StdinPipe()
		if err != nil {
			return takers, err
		}
		stdout, err := t.command.StdoutPipe()
		if err != nil {
			return takers, err
		}
		t.stdout = json.NewDecoder(bufio.NewReader(stdout))
		if err := t.command.Start(); err != nil {
			return takers, err
		}
		takers = append(takers, t)
	}
	return takers, nil
}

func (t *processTaker) take(_ context.Context, name string, hold time.Duration) (v visit, err error) {
	if err := json.NewEncoder(t.stdin).Encode(request{name, hold}); err != nil {
		return v, err
	}
	err = t.stdout.Decode(&v)
	return v, err
}

func (t *processTaker) close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = t.command.Process.Kill() }) // it hangs
	defer stop()
	return errors.Join(t.stdin.Close(), t.command.Wait())
}
