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
type respScanner struct {
	partialLine       []byte // the current line, as read so far
	bulkBytesLeft     int    // the unread bytes of the current bulk string, including its CRLF
	valuesLeftByDepth []int  // how many values each unfinished array or map still needs, outermost first

	replyTypeByte     byte   // the RESP type of the current reply; 0 between replies
	firstStringPrefix []byte // the start of the reply's first value, if that is a string
	firstValueEnded   bool   // firstStringPrefix is complete
	bulkBytesInReply  int    // the total size of the reply's bulk strings so far
	elementsInReply   int    // the total number of elements in the reply's arrays and maps so far
}

// maxFirstStringPrefix is how many bytes of a reply's first string the scanner keeps.
const maxFirstStringPrefix = 256

// scanReplies consumes b, and calls onReply at the end of each reply. It returns how many bytes may
// be passed on to rueidis. After an error, these bytes never include the end of the invalid reply.
func (s *respScanner) scanReplies(b []byte, onReply func(kind byte, head []byte) error) (int, error) {
	for i := 0; i < len(b); {
		var used int
		var err error
		if s.bulkBytesLeft > 0 {
			used = min(s.bulkBytesLeft, len(b)-i)
			if err = s.consumeBulkBytes(b[i:i+used], onReply); err != nil {
				return i + used - 1, err
			}
		} else {
			if used = bytes.IndexByte(b[i:], '\n') + 1; used == 0 {
				used = len(b) - i
			}
			if err = s.consumeLineBytes(b[i:i+used], onReply); err != nil {
				return i, err
			}
		}
		i += used
	}
	return len(b), nil
}

// consumeBulkBytes consumes the next part of a bulk string.
func (s *respScanner) consumeBulkBytes(b []byte, onReply func(byte, []byte) error) error {
	s.appendToFirstString(b[:max(min(len(b), s.bulkBytesLeft-len("\r\n")), 0)])
	if s.bulkBytesLeft -= len(b); s.bulkBytesLeft > 0 {
		return nil
	}
	return s.finishValue(onReply)
}

func (s *respScanner) appendToFirstString(b []byte) {
	if !s.firstValueEnded {
		s.firstStringPrefix = append(s.firstStringPrefix, b[:min(len(b), maxFirstStringPrefix-len(s.firstStringPrefix))]...)
	}
}

// consumeLineBytes consumes the next part of a RESP line. b must not extend past that line.
func (s *respScanner) consumeLineBytes(b []byte, onReply func(byte, []byte) error) error {
	s.partialLine = append(s.partialLine, b...)
	if s.replyTypeByte == 0 {
		s.replyTypeByte = s.partialLine[0]
	}
	switch s.partialLine[0] {
	case '+', '-', ',', '(':
		if len(s.partialLine) > maxTextLine {
			return errHugeReply
		}
	case '_':
		if null := "_\r\n"; !strings.HasPrefix(null, string(s.partialLine)) {
			return errInvalidRESP
		}
	case ':', '$', '=', '!', '*', '~', '>', '%':
		if len(s.partialLine) > maxNumberLine {
			return errInvalidRESP
		}
	default:
		return errInvalidRESP
	}
	if b[len(b)-1] != '\n' {
		return nil
	}
	line, whole := bytes.CutSuffix(s.partialLine, []byte("\r\n"))
	s.partialLine = s.partialLine[:0]
	if !whole {
		return errInvalidRESP
	}
	return s.handleCompleteLine(line[0], line[1:], onReply)
}

// handleCompleteLine handles a whole RESP line. kind is its first byte, and rest is the remainder
// without CRLF.
func (s *respScanner) handleCompleteLine(kind byte, rest []byte, onReply func(byte, []byte) error) error {
	switch kind {
	case '+', '-', ',', '(', '_':
		s.appendToFirstString(rest)
		return s.finishValue(onReply)
	case ':':
		if _, err := strconv.ParseInt(string(rest), 10, 64); err != nil {
			return errInvalidRESP
		}
		return s.finishValue(onReply)
	}
	n, err := strconv.Atoi(string(rest))
	null := n == -1 && (kind == '$' || kind == '*')
	switch {
	case err != nil, n < 0 && !null:
		return errInvalidRESP
	case null:
		return s.finishValue(onReply)
	case kind == '$', kind == '=', kind == '!':
		return s.beginBulkString(n)
	case kind == '%':
		return s.beginArrayOrMap(n, 2*n, onReply)
	default:
		return s.beginArrayOrMap(n, n, onReply)
	}
}

func (s *respScanner) beginBulkString(n int) error {
	if n > maxReplyBytes-s.bulkBytesInReply {
		return errHugeReply
	}
	s.bulkBytesInReply += n
	s.bulkBytesLeft = n + len("\r\n")
	return nil
}

// beginArrayOrMap starts a RESP array or map. values is the number of values to read: one for each
// element of an array, and two for each element of a map.
func (s *respScanner) beginArrayOrMap(elements, values int, onReply func(byte, []byte) error) error {
	if elements > maxReplyElements-s.elementsInReply || len(s.valuesLeftByDepth) == maxReplyDepth {
		return errHugeReply
	}
	s.elementsInReply += elements
	if elements == 0 {
		return s.finishValue(onReply)
	}
	s.valuesLeftByDepth = append(s.valuesLeftByDepth, values)
	return nil
}

// finishValue ends a RESP value, and each array or map that this value completes. At the end of the
// whole reply, it calls onReply.
func (s *respScanner) finishValue(onReply func(byte, []byte) error) error {
	s.firstValueEnded = true
	for len(s.valuesLeftByDepth) > 0 {
		last := len(s.valuesLeftByDepth) - 1
		s.valuesLeftByDepth[last]--
		if s.valuesLeftByDepth[last] > 0 {
			return nil
		}
		s.valuesLeftByDepth = s.valuesLeftByDepth[:last]
	}
	kind, head := s.replyTypeByte, s.firstStringPrefix
	s.replyTypeByte, s.firstStringPrefix, s.firstValueEnded, s.bulkBytesInReply, s.elementsInReply = 0, s.firstStringPrefix[:0], false, 0, 0
	return onReply(kind, head)
}
