package conn

import (
	"bytes"
	"errors"
	"slices"
	"sync"
)

var errNotAsked = errors.New("the server sent a reply that nobody asked for")

// protocol checks that a server keeps to the protocol, before rueidis reads its replies. Without
// it, a broken proxy or a hostile server could end this process: rueidis allocates what a reply
// announces, and panics when it gets a reply without a request.
type protocol struct {
	written commandReader // used by the goroutine that writes
	read    scanner       // used by the goroutine that reads
	resp3   bool          // the same

	mu         sync.Mutex // guards the rest
	expected   []request
	subscribed bool
	stopwatch  stopwatch
}

// request is a command without a reply, as far as the kind of its reply differs.
type request byte

const (
	ordinary    request = iota
	subscribe           // confirmed by a push, or refused
	unsubscribe         // may be refused; rueidis sends PING behind it
	pong                // the PING behind an UNSUBSCRIBE that was refused
)

// sent follows what is written, and returns how many commands have no reply yet.
func (p *protocol) sent(b []byte) (open int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written.read(b, func(word []byte) {
		r := ordinary
		switch string(word) {
		case "SUBSCRIBE", "SSUBSCRIBE", "PSUBSCRIBE":
			r, p.subscribed = subscribe, true
		case "UNSUBSCRIBE", "SUNSUBSCRIBE":
			r = unsubscribe
		}
		p.expected = append(p.expected, r)
	})
	return len(p.expected)
}

func (p *protocol) awaitsReply() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.expected) > 0
}

// commandReader finds the commands in what rueidis writes.
type commandReader struct {
	line   byte   // how the last line began: * before a command, $ before each word
	number int    // in that line
	text   int    // how many bytes of a word are missing, with its line end
	first  bool   // it is the command's first word
	word   []byte // what is known of the first word
}

// read calls command with the first word of each command.
func (r *commandReader) read(b []byte, command func(word []byte)) {
	for len(b) > 0 {
		if r.text > 0 {
			part := b[:min(r.text, len(b))]
			r.text, b = r.text-len(part), b[len(part):]
			if r.first {
				r.word = append(r.word, part...)
			}
			if r.first && r.text == 0 {
				command(bytes.TrimSuffix(r.word, []byte("\r\n")))
				r.first, r.word = false, r.word[:0]
			}
			continue
		}
		b = r.readLine(b)
	}
}

// readLine reads a line that announces a command or a word, and returns what follows.
func (r *commandReader) readLine(b []byte) []byte {
	number := r.number
	for i, c := range b {
		switch c {
		case '*', '$':
			r.line, number = c, 0
		case '\r':
		case '\n':
			if r.line == '*' {
				r.first = true
			} else {
				r.text = number + len("\r\n")
			}
			return b[i+1:]
		default:
			number = 10*number + int(c-'0')
		}
	}
	r.number = number
	return nil
}

// received returns how many of the bytes are good. After an error the rest must not be read.
func (p *protocol) received(b []byte) (int, error) { return p.read.scan(b, p.reply) }

// reply finds the request of a whole reply.
func (p *protocol) reply(kind byte, word []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	confirmed := false
	if p.pushed(kind, word) {
		if confirmed = slices.Contains([]string{"subscribe", "ssubscribe", "psubscribe"}, string(word)); !confirmed {
			return nil
		}
	}
	if len(p.expected) == 0 || !p.expected[0].fits(kind, word, confirmed) {
		return errNotAsked
	}
	answered := 1
	if p.expected[0] == unsubscribe && len(p.expected) > 1 {
		if isPong(kind, word) {
			answered = 2
		} else {
			p.expected[1] = pong
		}
	}
	p.expected = slices.Delete(p.expected, 0, answered)
	p.stopwatch.countReply()
	return nil
}

// pushed says whether a server sends something by itself. Before RESP3, such an array looks like a
// reply, but connections with subscriptions get no other ones.
func (p *protocol) pushed(kind byte, word []byte) bool {
	p.resp3 = p.resp3 || kind == '%'
	return kind == '>' || kind == '*' && p.subscribed && !p.resp3 && string(word) != "pong"
}

// fits says whether a reply can be the one to a request.
func (r request) fits(kind byte, word []byte, confirmed bool) bool {
	switch r {
	case subscribe:
		return confirmed || kind == '-'
	case pong:
		return !confirmed && isPong(kind, word)
	default:
		return !confirmed
	}
}

// isPong says whether rueidis takes a reply for that to PING.
func isPong(kind byte, word []byte) bool {
	if kind == '-' {
		return bytes.HasPrefix(word, []byte("LOADING")) || bytes.HasPrefix(word, []byte("BUSY")) || bytes.Contains(word, []byte("'ping'"))
	}
	return string(word) == "PONG" || string(word) == "pong"
}
