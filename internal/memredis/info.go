package memredis

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

// defaultPriority is the default of the setting replica-priority.
const defaultPriority = 100

// SetPriority sets replica-priority. Sentinels never promote a replica with 0.
func (s *Server) SetPriority(priority int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.priority = priority
}

// shown is an offset as clients see it. It counts from 1, since on a real server 0 means that a
// replica has acknowledged nothing yet.
func shown(offset int64) int64 { return offset + 1 }

// SetStarted sets the time from which the uptime counts. By default that is 1970, so RestartDelay
// never waits for a server that starts together with all its clients.
func (s *Server) SetStarted(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = at.Unix()
}

// info is the command INFO, with the section server, stats or replication. Without a section, it
// has stats and replication.
func info(s *Server, sections []string) any {
	if len(sections) == 1 && strings.EqualFold(sections[0], "server") {
		return fmt.Sprintf("# Server\r\nrun_id:%040x\r\nuptime_in_seconds:%d\r\n", s.runID, s.clock.Now().Unix()-s.started)
	}
	stats := fmt.Sprintf("# Stats\r\nsync_full:%d\r\ntotal_net_repl_input_bytes:%d\r\n", s.syncs, s.applied)
	if len(sections) == 1 && strings.EqualFold(sections[0], "stats") {
		return stats
	}
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\r\n", args...) }
	if len(sections) == 0 {
		line("%s", stats)
	}
	line("# Replication")
	if s.replica {
		host, port, _ := net.SplitHostPort(s.master)
		link := "down"
		if s.linked() {
			link = "up"
		}
		line("role:slave\r\nmaster_host:%s\r\nmaster_port:%s", host, port)
		line("master_link_status:%s\r\nmaster_sync_in_progress:0", link)
		line("slave_repl_offset:%d\r\nslave_priority:%d", shown(s.offset), s.priority)
	} else {
		line("role:master")
	}
	line("connected_slaves:%d", len(s.replicas))
	for i, r := range s.replicas {
		host, port, _ := net.SplitHostPort(r.link.Address)
		state := "online"
		if r.acked < 0 && !r.copied {
			state = "wait_bgsave"
		}
		// Redis subtracts whole seconds, so a healthy replica has 0 or 1.
		now := s.clock.Now()
		lag := now.Unix() - now.Add(-r.link.Silence()).Unix()
		fields := fmt.Sprintf("ip=%s,port=%s,state=%s,offset=%d,lag=%d", host, port, state, shown(r.acked), lag)
		if r.link.Listed != nil {
			fields = r.link.Listed(fields)
		}
		line("slave%d:%s", i, fields)
	}
	line("master_replid:%040x", s.history)
	line("master_replid2:%040x", s.continues)
	line("master_repl_offset:%d", shown(s.offset))
	line("repl_backlog_active:%d", s.backlog)
	return text.String()
}

// role is the command ROLE.
func role(s *Server, _ []string) any {
	if s.replica {
		host, port, _ := net.SplitHostPort(s.master)
		number, _ := strconv.ParseInt(port, 10, 64)
		if !s.linked() {
			return []any{"slave", host, number, "connect", int64(-1)}
		}
		return []any{"slave", host, number, "connected", shown(s.offset)}
	}
	online := []any{}
	for _, r := range s.replicas {
		if r.acked >= 0 || r.copied {
			host, port, _ := net.SplitHostPort(r.link.Address)
			online = append(online, []any{host, port, strconv.FormatInt(shown(r.acked), 10)})
		}
	}
	return []any{"master", shown(s.offset), online}
}
