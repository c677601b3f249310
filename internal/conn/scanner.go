package conn

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
)

// The limits of one reply. The largest real replies are CLUSTER NODES, with 200 KB for 1000
// servers, and the state of a lock with very many readers.
const (
	maxReplyBytes    = 16 << 20
	maxReplyElements = 1 << 19
	maxReplyDepth    = 16
	maxTextLine      = 64 << 10
	maxNumberLine    = 32
)

var (
	errInvalidRESP = errors.New("the server's reply violates the Redis protocol")
	errHugeReply   = errors.New("the server's reply is too large")
)

// respScanner finds where each reply ends in a RESP stream, without storing the replies. It checks
// the syntax and the announced sizes, which rueidis trusts, before rueidis can act on them.
type scanner struct {
	line      []byte // the current line, as read so far
	remaining int    // the unread bytes of the current bulk string, including its CRLF
	open      []int  // how many values each unfinished array or map still needs, outermost first

	kind     byte   // the RESP type of the current reply; 0 between replies
	head     []byte // the start of the reply's first value, if that is a string
	headDone bool   // firstStringPrefix is complete
	bytes    int    // the total size of the reply's bulk strings so far
	elements int    // the total number of elements in the reply's arrays and maps so far
}

// maxFirstStringPrefix is how many bytes of a reply's first string the scanner keeps.
const maxHead = 256

// scanReplies consumes b, and calls onReply at the end of each reply. It returns how many bytes may
// be passed on to rueidis. After an error, these bytes never include the end of the invalid reply.
func (s *scanner) scan(b []byte, onReply func(kind byte, head []byte) error) (int, error) {
	for i := 0; i < len(b); {
		var used int
		var err error
		if s.remaining > 0 {
			used = min(s.remaining, len(b)-i)
			if err = s.addBulk(b[i:i+used], onReply); err != nil {
				return i + used - 1, err
			}
		} else {
			if used = bytes.IndexByte(b[i:], '\n') + 1; used == 0 {
				used = len(b) - i
			}
			if err = s.addLine(b[i:i+used], onReply); err != nil {
				return i, err
			}
		}
		i += used
	}
	return len(b), nil
}

// consumeBulkBytes consumes the next part of a bulk string.
func (s *scanner) addBulk(b []byte, onReply func(byte, []byte) error) error {
	s.addHead(b[:max(min(len(b), s.remaining-len("\r\n")), 0)])
	if s.remaining -= len(b); s.remaining > 0 {
		return nil
	}
	return s.endValue(onReply)
}

func (s *scanner) addHead(b []byte) {
	if !s.headDone {
		s.head = append(s.head, b[:min(len(b), maxHead-len(s.head))]...)
	}
}

// consumeLineBytes consumes the next part of a RESP line. b must not extend past that line.
func (s *scanner) addLine(b []byte, onReply func(byte, []byte) error) error {
	s.line = append(s.line, b...)
	if s.kind == 0 {
		s.kind = s.line[0]
	}
	switch s.line[0] {
	case '+', '-', ',', '(':
		if len(s.line) > maxTextLine {
			return errHugeReply
		}
	case '_':
		if null := "_\r\n"; !strings.HasPrefix(null, string(s.line)) {
			return errInvalidRESP
		}
	case ':', '$', '=', '!', '*', '~', '>', '%':
		if len(s.line) > maxNumberLine {
			return errInvalidRESP
		}
	default:
		return errInvalidRESP
	}
	if b[len(b)-1] != '\n' {
		return nil
	}
	line, whole := bytes.CutSuffix(s.line, []byte("\r\n"))
	s.line = s.line[:0]
	if !whole {
		return errInvalidRESP
	}
	return s.endLine(line[0], line[1:], onReply)
}

// handleCompleteLine handles a whole RESP line. kind is its first byte, and rest is the remainder
// without CRLF.
func (s *scanner) endLine(kind byte, rest []byte, onReply func(byte, []byte) error) error {
	switch kind {
	case '+', '-', ',', '(', '_':
		s.addHead(rest)
		return s.endValue(onReply)
	case ':':
		if _, err := strconv.ParseInt(string(rest), 10, 64); err != nil {
			return errInvalidRESP
		}
		return s.endValue(onReply)
	}
	n, err := strconv.Atoi(string(rest))
	null := n == -1 && (kind == '$' || kind == '*')
	switch {
	case err != nil, n < 0 && !null:
		return errInvalidRESP
	case null:
		return s.endValue(onReply)
	case kind == '$', kind == '=', kind == '!':
		return s.beginBulk(n)
	case kind == '%':
		return s.beginList(n, 2*n, onReply)
	default:
		return s.beginList(n, n, onReply)
	}
}

func (s *scanner) beginBulk(n int) error {
	if n > maxReplyBytes-s.bytes {
		return errHugeReply
	}
	s.bytes += n
	s.remaining = n + len("\r\n")
	return nil
}

// beginArrayOrMap starts a RESP array or map. values is the number of values to read: one for each
// element of an array, and two for each element of a map.
func (s *scanner) beginList(elements, values int, onReply func(byte, []byte) error) error {
	if elements > maxReplyElements-s.elements || len(s.open) == maxReplyDepth {
		return errHugeReply
	}
	s.elements += elements
	if elements == 0 {
		return s.endValue(onReply)
	}
	s.open = append(s.open, values)
	return nil
}

// finishValue ends a RESP value, and each array or map that this value completes. At the end of the
// whole reply, it calls onReply.
func (s *scanner) endValue(onReply func(byte, []byte) error) error {
	s.headDone = true
	for len(s.open) > 0 {
		last := len(s.open) - 1
		s.open[last]--
		if s.open[last] > 0 {
			return nil
		}
		s.open = s.open[:last]
	}
	kind, head := s.kind, s.head
	s.kind, s.head, s.headDone, s.bytes, s.elements = 0, s.head[:0], false, 0, 0
	return onReply(kind, head)
}
