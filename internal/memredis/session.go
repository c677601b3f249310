package memredis

import (
	"slices"
	"strconv"
	"strings"
)

// Session is one connection to a server. Its fields are guarded by the server.
type Session struct {
	server     *Server
	write      func([]byte)
	version    int // the version of RESP
	requests   requestReader
	out        []byte      // replies that go out together
	working    bool        // requests are running; their replies in out are sent afterwards
	subscribed [2][]string // channels, plain and sharded
	openWait   *wait       // the open WAIT; later requests wait behind it
	asking     bool        // the next request may be for a slot that is on its way to this node
	offset     int64       // the server's replication offset after this connection's last command
	closed     bool
	screen     func(command string) string // see Screen; can be nil
}

// Accept begins a connection. write receives the bytes that the server sends. write is called with
// the server locked, so it must neither block nor call the server.
func (s *Server) Accept(write func([]byte)) *Session {
	return &Session{server: s, write: write, version: 2}
}

// Screen shows the name of each command to a function, like a proxy before the server. A result
// other than "" is the command's error, and the command does not run. Call Screen before Feed. The
// function runs with the server locked.
func (c *Session) Screen(refusal func(command string) string) { c.screen = refusal }

// Feed gives the server the bytes that the client has sent: any part of a request, or several
// requests. After an error the connection must be closed.
func (c *Session) Feed(b []byte) error {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if c.closed {
		return nil
	}
	c.requests.received.Write(b)
	return c.runRequests()
}

// reply sends a reply, or a message.
func (c *Session) reply(reply any) {
	c.out = encode(c.out, reply, c.version)
	if !c.working {
		c.flush()
	}
}

func (c *Session) flush() {
	if len(c.out) > 0 {
		c.write(c.out)
		c.out = nil
	}
}

// runRequests runs the complete requests.
func (c *Session) runRequests() error {
	c.working = true
	defer func() { c.working = false; c.flush() }()
	for c.openWait == nil {
		args, err := c.requests.next()
		if args == nil {
			return err
		}
		c.reply(c.server.execute(c, args))
		c.offset = c.server.offset
		if c.openWait != nil {
			c.server.askReplicas()
		}
	}
	return nil
}

// Close ends the connection.
func (c *Session) Close() {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.closed = true
	c.stopTracking()
	for kind, channels := range c.subscribed {
		for _, channel := range slices.Clone(channels) {
			c.leaveChannel(kind, channel)
		}
	}
	if c.openWait != nil {
		c.openWait.stop()
		c.server.waiting = slices.DeleteFunc(c.server.waiting, func(w *wait) bool { return w == c.openWait })
	}
}

const (
	plainChannels = iota
	shardedChannels
)

// messageKinds has the first word of each pub/sub message, for plain and for sharded channels.
var messageKinds = [2]struct{ subscribe, unsubscribe, message string }{
	{"subscribe", "unsubscribe", "message"},
	{"ssubscribe", "sunsubscribe", "smessage"},
}

func publish(kind int) func(*Server, []string) any {
	return func(s *Server, args []string) any {
		listeners := s.channels[kind][args[0]]
		for _, c := range listeners {
			c.reply(push{messageKinds[kind].message, args[0], args[1]})
		}
		return intReply(len(listeners))
	}
}

func subscribe(kind int) func(*Session, []string) any {
	return func(c *Session, channels []string) any {
		for _, channel := range channels {
			if !slices.Contains(c.subscribed[kind], channel) {
				c.subscribed[kind] = append(c.subscribed[kind], channel)
				c.server.channels[kind][channel] = append(c.server.channels[kind][channel], c)
			}
			c.reply(push{messageKinds[kind].subscribe, channel, int64(len(c.subscribed[kind]))})
		}
		return noReply{}
	}
}

func unsubscribe(kind int) func(*Session, []string) any {
	return func(c *Session, channels []string) any {
		if len(channels) == 0 {
			channels = slices.Clone(c.subscribed[kind])
		}
		if len(channels) == 0 {
			c.reply(push{messageKinds[kind].unsubscribe, nil, int64(0)})
		}
		for _, channel := range channels {
			c.leaveChannel(kind, channel)
			c.reply(push{messageKinds[kind].unsubscribe, channel, int64(len(c.subscribed[kind]))})
		}
		return noReply{}
	}
}

func (c *Session) leaveChannel(kind int, channel string) {
	c.subscribed[kind] = slices.DeleteFunc(c.subscribed[kind], func(name string) bool { return name == channel })
	all := c.server.channels[kind]
	all[channel] = slices.DeleteFunc(all[channel], func(other *Session) bool { return other == c })
	if len(all[channel]) == 0 {
		delete(all, channel)
	}
}

func ping(c *Session, args []string) any {
	switch {
	case c.version < 3 && len(c.subscribed[plainChannels])+len(c.subscribed[shardedChannels]) > 0:
		return []any{"pong", strings.Join(args, "")}
	case len(args) > 0:
		return args[0]
	}
	return status("PONG")
}

func hello(c *Session, args []string) any {
	if len(args) > 0 {
		version, err := strconv.Atoi(args[0])
		if err != nil || version < 2 || version > 3 {
			return failure("NOPROTO unsupported protocol version")
		}
		c.version = version
	}
	role := "master"
	if c.server.replica {
		role = "replica"
	}
	return pairs{
		"server", "redis", "version", Version, "proto", int64(c.version), "id", int64(1),
		"mode", "standalone", "role", role, "modules", []any{},
	}
}

func (c *Session) stopTracking() {
	c.server.tracking = slices.DeleteFunc(c.server.tracking, func(other *Session) bool { return other == c })
}

// AnnounceFlush acts like the flush of another database: it tells the clients, but deletes no key.
func (s *Server) AnnounceFlush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.announceFlush()
}

// announceFlush tells the connections with CLIENT TRACKING that all keys may have changed.
func (s *Server) announceFlush() {
	for _, c := range s.tracking {
		if c.version == 3 {
			c.reply(push{"invalidate", nil})
		}
	}
}

// client implements the command CLIENT. A client can describe itself, and can ask for announcements
// of flushes.
func client(c *Session, args []string) any {
	switch strings.ToLower(args[0]) {
	case "tracking":
		if !strings.EqualFold(strings.Join(args[1:], " "), "on optin") { // other modes track keys
			return failure("ERR syntax error")
		}
		c.stopTracking()
		c.server.tracking = append(c.server.tracking, c)
		return ok
	case "setinfo", "setname", "no-touch", "no-evict":
		return ok
	case "id":
		return int64(1)
	}
	return failure("ERR unknown subcommand '" + args[0] + "'. Try CLIENT HELP.")
}
