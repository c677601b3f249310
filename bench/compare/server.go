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

// serverWork is what servers have done: their CPU time since their start, and what they have run
// since their counts were reset.
type serverWork struct {
	cpu           time.Duration
	scripts       int
	scriptTime    time.Duration
	subscriptions int // SUBSCRIBE and UNSUBSCRIBE
	commands      int // all, also those that scripts call
}

// resetServers deletes the keys of the servers, and resets their counts.
func resetServers(all []*redistest.Server) (serverWork, error) {
	for _, s := range all {
		if _, err := s.TryDo("FLUSHALL"); err != nil {
			return serverWork{}, err
		}
		if _, err := s.TryDo("CONFIG", "RESETSTAT"); err != nil {
			return serverWork{}, err
		}
	}
	return readWork(all)
}

// readWork returns the sum of what the servers have done.
func readWork(all []*redistest.Server) (w serverWork, err error) {
	for _, s := range all {
		if err := w.add(s); err != nil {
			return w, err
		}
	}
	return w, nil
}

func (w *serverWork) add(s *redistest.Server) error {
	reply, err := s.TryDo("INFO", "all")
	if err != nil {
		return err
	}
	for line := range strings.Lines(reply.Text()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name == "used_cpu_sys" || name == "used_cpu_user" {
			seconds, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return fmt.Errorf("read INFO: %w", err)
			}
			w.cpu += time.Duration(seconds * float64(time.Second))
		}
		command, isCommand := strings.CutPrefix(name, "cmdstat_")
		if !isCommand || command == "info" || command == "config|resetstat" {
			continue
		}
		var calls, microseconds int
		if _, err := fmt.Sscanf(value, "calls=%d,usec=%d,", &calls, &microseconds); err != nil {
			return fmt.Errorf("read INFO: the line %q: %w", line, err)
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
	return nil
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
	return awaitReply(ctx, s, state, "INFO", "replication")
}
