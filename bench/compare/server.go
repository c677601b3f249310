package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// serverWork is what a server has done: its CPU time since its start, and what it has run since its
// counts were reset.
type serverWork struct {
	cpu           time.Duration
	scripts       int
	scriptTime    time.Duration
	subscriptions int // SUBSCRIBE and UNSUBSCRIBE
	commands      int // all, also those that scripts call
}

func resetWork(s *redistest.Server) (serverWork, error) {
	if _, err := s.TryDo("CONFIG", "RESETSTAT"); err != nil {
		return serverWork{}, err
	}
	return readWork(s)
}

func readWork(s *redistest.Server) (w serverWork, err error) {
	reply, err := s.TryDo("INFO", "all")
	if err != nil {
		return w, err
	}
	for line := range strings.Lines(reply.Text()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name == "used_cpu_sys" || name == "used_cpu_user" {
			seconds, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return w, fmt.Errorf("read INFO: %w", err)
			}
			w.cpu += time.Duration(seconds * float64(time.Second))
		}
		command, isCommand := strings.CutPrefix(name, "cmdstat_")
		if !isCommand || command == "info" || command == "config|resetstat" {
			continue
		}
		var calls, microseconds int
		if _, err := fmt.Sscanf(value, "calls=%d,usec=%d,", &calls, &microseconds); err != nil {
			return w, fmt.Errorf("read INFO: the line %q: %w", line, err)
		}
		w.commands += calls
		switch command {
		case "evalsha", "eval":
			w.scripts += calls
			w.scriptTime += time.Duration(microseconds) * time.Microsecond
		case "subscribe", "unsubscribe":
			w.subscriptions += calls
		}
	}
	return w, nil
}

// replicateFrom has the replica reach its master at an address, and waits until the link is up.
func (s servers) replicateFrom(ctx context.Context, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	if _, err := s.replica.TryDo("REPLICAOF", host, port); err != nil {
		return err
	}
	if err := awaitReplication(ctx, s.replica, "master_link_status:up"); err != nil {
		return err
	}
	return awaitReplication(ctx, s.master, "connected_slaves:1") // the old link has gone
}

func awaitReplication(ctx context.Context, s *redistest.Server, state string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		info, err := s.TryDo("INFO", "replication")
		if err != nil || strings.Contains(info.Text(), state) {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
	return fmt.Errorf("wait for %s: %w", state, context.Cause(ctx))
}
