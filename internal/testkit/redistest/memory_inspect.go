package redistest

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// memredis knows the commands of lock clients. This file adds those by which this package looks at
// a server, so that Snapshot, Channels, CommandStats, Clients, Monitor and Record work on both.

// memoryClient is a connection to a memoryRun.
type memoryClient struct {
	id    int
	conn  net.Conn
	queue [][]string // since MULTI; nil outside of a transaction

	// Guarded by the server's mu.

	name     string
	channels map[string]bool
	patterns []string
	monitors bool
}

// answer answers a command that memredis does not know, and is false for all others.
//
//nolint:gocyclo // one case for each command
func (r *memoryRun) answer(c *memoryClient, cmd []string) bool {
	name := statsName(cmd)
	var reply any
	switch {
	case name == "exec":
		replies := make([]any, len(c.queue))
		for i, queued := range c.queue {
			var err error
			replies[i], err = r.redis.Do(queued...)
			if err != nil {
				replies[i] = err
			}
		}
		reply, c.queue = replies, nil
	case c.queue != nil:
		reply, c.queue = "QUEUED", append(c.queue, cmd)
	case name == "multi":
		reply, c.queue = "OK", [][]string{}
	case name == "scan":
		reply = []any{"0", r.redis.Keys()}
	case name == "keys":
		reply = slices.DeleteFunc(r.redis.Keys(), func(key string) bool { return !matches(cmd[1], key) })
	case r.cluster != nil && (name == "migrate" || strings.HasPrefix(name, "cluster|")):
		reply = r.cluster(name, cmd)
		r.mu.Lock()
		r.calls[name]++
		r.mu.Unlock()
	case name == "config|set" && cmd[2] == "replica-priority":
		priority, _ := strconv.Atoi(cmd[3])
		r.redis.SetPriority(priority)
		reply = "OK"
	case name == "replicaof":
		addr := net.JoinHostPort(cmd[1], cmd[2])
		if strings.EqualFold(addr, "no:one") {
			addr = ""
		}
		if reply = r.follow(addr); reply == nil {
			reply = "OK"
		}
	default:
		r.mu.Lock()
		defer r.mu.Unlock()
		if reply = r.answerLocked(c, name, cmd); reply == nil {
			return false
		}
		r.calls[name]++
	}
	_, _ = c.conn.Write(encodeReply(nil, reply))
	return true
}

// answerLocked is nil for a command that goes on to memredis.
//
//nolint:gocyclo // one case for each command
func (r *memoryRun) answerLocked(c *memoryClient, name string, cmd []string) any {
	switch name {
	case "subscribe", "ssubscribe":
		for _, channel := range cmd[1:] {
			c.channels[channel] = true
		}
	case "unsubscribe", "sunsubscribe":
		maps.DeleteFunc(c.channels, func(channel string, _ bool) bool { return len(cmd) == 1 || slices.Contains(cmd[1:], channel) })
	case "client|setname":
		c.name = cmd[2]
	case "client|id":
		return c.id
	case "client|list":
		return r.listLocked(cmd[len(cmd)-1])
	case "client|kill":
		id, _ := strconv.Atoi(cmd[len(cmd)-1])
		if r.clients[id] == nil {
			return 0
		}
		_ = r.clients[id].conn.Close()
		return 1
	case "pubsub|channels":
		return slices.Compact(r.subscriptionsLocked())
	case "pubsub|numsub":
		return []any{cmd[2], len(slices.DeleteFunc(r.subscriptionsLocked(), func(channel string) bool { return channel != cmd[2] }))}
	case "psubscribe":
		c.patterns = append(c.patterns, cmd[1:]...)
		for range cmd[2:] {
			_, _ = c.conn.Write(encodeReply(nil, "OK")) // one confirmation for each
		}
		return "OK"
	case "monitor":
		c.monitors = true
		return "OK"
	case "config|resetstat":
		clear(r.calls)
		return "OK"
	case "config|rewrite":
		return "OK"
	case "info":
		return r.infoLocked(cmd[len(cmd)-1])
	}
	return nil
}

func (r *memoryRun) infoLocked(section string) any {
	if section != "commandstats" {
		return nil
	}
	var text strings.Builder
	for name, n := range r.calls {
		fmt.Fprintf(&text, "cmdstat_%s:calls=%d\r\n", name, n)
	}
	return text.String()
}

// subscriptionsLocked has a channel once for each of its listeners, sorted.
func (r *memoryRun) subscriptionsLocked() (channels []string) {
	for _, c := range r.clients {
		channels = slices.AppendSeq(channels, maps.Keys(c.channels))
	}
	slices.Sort(channels)
	return channels
}

func (r *memoryRun) listLocked(kind string) string {
	var text strings.Builder
	for _, id := range slices.Sorted(maps.Keys(r.clients)) {
		c := r.clients[id]
		if listens := len(c.channels) > 0; kind == "pubsub" && !listens || kind == "normal" && listens {
			continue
		}
		fmt.Fprintf(&text, "id=%d name=%s sub=%d\n", id, c.name, len(c.channels))
	}
	return text.String()
}

// see is shown each command that memredis runs, also those of scripts.
func (r *memoryRun) see(cmd []string) (reply any, answered bool) {
	name := statsName(cmd)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls[name]++
	for _, c := range r.clients {
		if c.monitors {
			_, _ = c.conn.Write(encodeReply(nil, monitored(cmd)))
		}
		for _, pattern := range c.patterns {
			if name == "publish" && matches(pattern, cmd[1]) {
				_, _ = c.conn.Write(encodeCommand([]string{"pmessage", pattern, cmd[1], cmd[2]}))
			}
		}
	}
	return nil, false
}

// monitored is a line of MONITOR. Clients write commands in capitals, and scripts don't.
func monitored(cmd []string) string {
	words := []string{"0 [0 client]"}
	if cmd[0] != strings.ToUpper(cmd[0]) {
		words[0] = "0 [0 lua]"
	}
	for _, arg := range cmd {
		words = append(words, strconv.Quote(arg))
	}
	return strings.Join(words, " ")
}

// statsName is what INFO commandstats calls a command.
func statsName(cmd []string) string {
	name := strings.ToLower(cmd[0])
	if len(cmd) > 1 && slices.Contains([]string{"client", "cluster", "config", "pubsub", "script"}, name) {
		name += "|" + strings.ToLower(cmd[1])
	}
	return name
}

// matches knows patterns with * alone.
func matches(pattern, text string) bool {
	return regexp.MustCompile(`(?s)^` + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, `.*`) + `$`).MatchString(text)
}

// encodeReply appends a reply in RESP2.
func encodeReply(b []byte, reply any) []byte {
	switch r := reply.(type) {
	case int, int64:
		return fmt.Appendf(b, ":%d\r\n", r)
	case string:
		return fmt.Appendf(b, "$%d\r\n%s\r\n", len(r), r)
	case error:
		return fmt.Appendf(b, "-%v\r\n", r)
	case []string:
		return append(b, encodeCommand(r)...)
	case []any:
		b = fmt.Appendf(b, "*%d\r\n", len(r))
		for _, item := range r {
			b = encodeReply(b, item)
		}
		return b
	}
	return append(b, "$-1\r\n"...)
}
