package redistest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Command is one command as MONITOR shows it.
type Command struct {
	// Client is the address that sent it; "lua" for a command that a script called.
	Client string
	DB     int
	Args   []string
}

// Name is the command's name in upper case.
func (c Command) Name() string { return strings.ToUpper(c.Args[0]) }

// FromScript says that a script called it.
func (c Command) FromScript() bool { return c.Client == "lua" }

func (c Command) String() string { return fmt.Sprintf("[%d %s] %q", c.DB, c.Client, c.Args) }

// Monitor collects every command that a server executes, in order, from all clients, this package's
// own included. A command is shown before it runs and also when it fails; AUTH and some
// administrative commands are hidden by the server.
type Monitor struct {
	*watch[Command]
	server *Server
}

// Monitor starts to collect; it has started when the call returns, and ends with Stop or with the
// test.
func (s *Server) Monitor(t testing.TB) *Monitor {
	t.Helper()
	begin := func(c *Conn) error {
		_, err := c.Do("MONITOR")
		return err
	}
	read := func(r Reply) (Command, bool, error) {
		c, err := parseMonitored(r.Text())
		return c, err == nil, err
	}
	isFence := func(c Command, fence string) bool { return len(c.Args) > 1 && strings.HasPrefix(c.Args[1], fence) }
	return &Monitor{startWatch(t, &s.Endpoint, begin, read, isFence), s}
}

// Commands are all commands that the server had executed when it was called.
func (m *Monitor) Commands(t testing.TB) []Command {
	t.Helper()
	return m.fenced(t, func(fence string) { m.server.Do(t, "PING", fence) }, false)
}

// Reset forgets all commands that had been executed when it was called.
func (m *Monitor) Reset(t testing.TB) {
	t.Helper()
	m.fenced(t, func(fence string) { m.server.Do(t, "PING", fence) }, true)
}

// Await waits until a command that fits has been executed since Monitor or Reset, and returns the
// first such.
func (m *Monitor) Await(t testing.TB, fits func(Command) bool) Command {
	t.Helper()
	items := m.await(t, "a command", func(items []Command) bool { return slices.ContainsFunc(items, fits) })
	return items[slices.IndexFunc(items, fits)]
}

// parseMonitored reads a line such as
//
//	1700000000.123456 [0 127.0.0.1:4711] "set" "k" "a \"quoted\" \x00 byte"
func parseMonitored(line string) (Command, error) {
	malformed := func() (Command, error) {
		return Command{}, fmt.Errorf("redistest: MONITOR sent the line %q, which cannot be read", line)
	}
	_, rest, ok := strings.Cut(line, " [")
	if !ok {
		return malformed()
	}
	origin, rest, ok := strings.Cut(rest, "] ")
	if !ok {
		return malformed()
	}
	db, client, _ := strings.Cut(origin, " ")
	c := Command{Client: client}
	var err error
	c.DB, err = strconv.Atoi(db)
	if err != nil {
		return malformed()
	}
	for rest != "" {
		quoted, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return malformed()
		}
		// The server's escapes (\" \\ \n \r \t \a \b \xhh) are all Go's too.
		arg, err := strconv.Unquote(quoted)
		if err != nil {
			return malformed()
		}
		c.Args = append(c.Args, arg)
		rest = strings.TrimPrefix(rest[len(quoted):], " ")
	}
	if len(c.Args) == 0 {
		return malformed()
	}
	return c, nil
}
