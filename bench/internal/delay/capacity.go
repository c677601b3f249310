package delay

import (
	"bytes"
	"io"
	"slices"
	"sync"
	"time"
)

// capacity makes a server as slow as a given number of scripts a second, whatever the machine. All
// connections of a proxy share it.
type capacity struct {
	perScript time.Duration

	mu        sync.Mutex
	busyUntil time.Time // guarded by mu
}

// reserve returns when the server will have run these scripts, after all that came before them.
func (c *capacity) reserve(now time.Time, scripts int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busyUntil.Before(now) {
		c.busyUntil = now
	}
	c.busyUntil = c.busyUntil.Add(time.Duration(scripts) * c.perScript)
	return c.busyUntil
}

// limit returns what a client sends only when the server has had the time to run it. As in Redis,
// all commands of one read run together, and the connection is not read meanwhile. A nil capacity
// limits nothing.
func (c *capacity) limit(client io.Reader) io.Reader {
	if c == nil {
		return client
	}
	return &limitedReader{client: client, capacity: c}
}

type limitedReader struct {
	client   io.Reader
	capacity *capacity
	counter  scriptCounter
}

func (r *limitedReader) Read(buffer []byte) (int, error) {
	n, err := r.client.Read(buffer)
	sleepUntil(r.capacity.reserve(time.Now(), r.counter.count(buffer[:n])))
	return n, err
}

// charged are the commands that count as a script. redsync acquires with a SET, where the other
// libraries send a script.
var charged = [][]byte{[]byte("\r\nEVAL"), []byte("\r\nSET\r\n")}

// scriptCounter counts the scripts that a client sends on one connection.
type scriptCounter struct {
	tail []byte // of the last read, which can end within the name of a command
}

func (s *scriptCounter) count(read []byte) (scripts int) {
	text := slices.Concat(s.tail, bytes.ToUpper(read))
	longest := 0
	for _, command := range charged {
		scripts += bytes.Count(text, command) - bytes.Count(s.tail, command)
		longest = max(longest, len(command))
	}
	s.tail = text[max(len(text)-longest, 0):]
	return scripts
}
