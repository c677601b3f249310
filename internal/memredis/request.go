package memredis

import (
	"bytes"
	"errors"
	"strconv"
)

// maxLength bounds what a request may say of its own length.
const maxLength = 512 << 20

var errProtocol = errors.New("memredis: the request violates the Redis protocol")

// requestReader splits the bytes of a connection into requests, each a list of strings. It keeps
// the words of an incomplete request, so that a long request is parsed only once.
type requestReader struct {
	received bytes.Buffer // what is not parsed yet
	words    []string     // of the request that has begun
	missing  int          // how many words that request still lacks; 0 between requests
}

// next returns the next request, or nil if that request has not arrived in full.
func (r *requestReader) next() ([]string, error) {
	for r.missing == 0 { // Redis ignores an empty request
		count, n, err := parseNumber(r.received.Bytes(), '*')
		if n == 0 {
			return nil, err
		}
		r.received.Next(n)
		r.words, r.missing = make([]string, 0, count), count
	}
	for ; r.missing > 0; r.missing-- {
		size, n, err := parseNumber(r.received.Bytes(), '$')
		if n == 0 || r.received.Len() < n+size+2 {
			return nil, err
		}
		r.words = append(r.words, string(r.received.Next(n + size + 2)[n:n+size]))
	}
	words := r.words
	r.words = nil
	return words, nil
}

// parseNumber reads a line such as "*3". n is the length of that line, and 0 if the line is
// incomplete or wrong.
func parseNumber(b []byte, kind byte) (value, n int, err error) {
	i := bytes.IndexByte(b, '\n')
	if i < 0 {
		return 0, 0, nil
	}
	if b[0] != kind || i < 2 {
		return 0, 0, errProtocol
	}
	value, err = strconv.Atoi(string(b[1 : i-1]))
	if err != nil || value < 0 || value > maxLength {
		return 0, 0, errProtocol
	}
	return value, i + 1, nil
}
