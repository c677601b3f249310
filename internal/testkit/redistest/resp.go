package redistest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Kind bytes of RESP2 and RESP3 frames that this package has to tell apart.
const (
	kindSimple    = '+'
	kindError     = '-'
	kindInteger   = ':'
	kindBulk      = '$'
	kindArray     = '*'
	kindMap       = '%'
	kindSet       = '~'
	kindPush      = '>'
	kindAttribute = '|'
	kindBlobError = '!'
	kindVerbatim  = '='
)

// frame is one RESP value with the bytes that it came in.
type frame struct {
	kind  byte
	text  string  // the value of a scalar, undecoded
	null  bool    // a null bulk string, null array or RESP3 null
	items []frame // elements; a map has keys and values in turn
	raw   []byte  // nil in an element
}

// readFrame reads one value. An attribute is returned as part of the value that follows it. An
// error that is not io.EOF at the very start means that the stream is no longer in step and must be
// given up.
func readFrame(r *bufio.Reader) (frame, error) {
	raw, err := readRaw(r)
	if err != nil {
		return frame{}, err
	}
	f, _ := parseFrame(string(raw))
	f.raw = raw
	return f, nil
}

// readRaw reads the bytes of one value. Loads spend much of their time here, so the elements of a
// value get no memory of their own.
func readRaw(r *bufio.Reader) (raw []byte, err error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err
	}
	raw = make([]byte, 0, min(r.Buffered(), 512))
	for missing := 1; missing > 0; missing-- {
		begin := len(raw)
		if raw, err = appendLine(raw, r); err != nil {
			return nil, err
		}
		line := raw[begin:]
		if len(line) < 3 {
			return nil, fmt.Errorf("redistest: malformed RESP line %q", line)
		}
		if !hasLength(line[0]) {
			continue
		}
		n, err := strconv.Atoi(string(line[1 : len(line)-2]))
		switch {
		case err != nil:
			return nil, fmt.Errorf("redistest: malformed RESP length %q", line)
		case n < 0:
		case isBlob(line[0]):
			begin = len(raw)
			raw = slices.Grow(raw, n+2)[:begin+n+2]
			if _, err := io.ReadFull(r, raw[begin:]); err != nil {
				return nil, fmt.Errorf("redistest: read a RESP blob of %d bytes: %w", n, err)
			}
		default:
			missing += valuesIn(line[0], n)
		}
	}
	return raw, nil
}

func isBlob(kind byte) bool { return kind == kindBulk || kind == kindVerbatim || kind == kindBlobError }

func hasLength(kind byte) bool {
	return isBlob(kind) || kind == kindArray || kind == kindSet || kind == kindPush || kind == kindMap || kind == kindAttribute
}

// valuesIn is how many values follow the first line of an aggregate of length n.
func valuesIn(kind byte, n int) int {
	switch kind {
	case kindMap:
		return 2 * n
	case kindAttribute:
		return 2*n + 1 // the last one is the value that the attribute describes
	default:
		return n
	}
}

// appendLine reads up to CRLF and keeps it.
func appendLine(b []byte, r *bufio.Reader) ([]byte, error) {
	for {
		part, err := r.ReadSlice('\n')
		b = append(b, part...)
		switch {
		case err == nil:
			return b, nil
		case errors.Is(err, io.EOF) && len(b) > 0:
			return nil, io.ErrUnexpectedEOF
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

// parseFrame takes the first value off a text that readRaw has accepted.
func parseFrame(text string) (f frame, rest string) {
	end := strings.IndexByte(text, '\n')
	f.kind, rest = text[0], text[end+1:]
	if !hasLength(f.kind) {
		f.text, f.null = text[1:end-1], f.kind == '_'
		return f, rest
	}
	n, _ := strconv.Atoi(text[1 : end-1]) // readRaw has checked it
	switch {
	case n < 0:
		f.null = true
	case isBlob(f.kind):
		f.text, rest = rest[:n], rest[n+2:]
	default:
		f.items = make([]frame, valuesIn(f.kind, n))
		for i := range f.items {
			f.items[i], rest = parseFrame(rest)
		}
		if f.kind == kindAttribute {
			f = f.items[2*n]
		}
	}
	return f, rest
}

// parseWords returns the texts of an array that readRaw has accepted.
func parseWords(text string) []string {
	end := strings.IndexByte(text, '\n')
	n, _ := strconv.Atoi(text[1 : end-1]) // readRaw has checked it
	words, rest := make([]string, max(n, 0)), text[end+1:]
	for i := range words {
		var word frame
		word, rest = parseFrame(rest)
		words[i] = word.text
	}
	return words
}

// texts are the elements as strings; nested aggregates count as "".
func (f *frame) texts() []string {
	out := make([]string, len(f.items))
	for i := range f.items {
		out[i] = f.items[i].text
	}
	return out
}

// encodeCommand is the wire form of a command: an array of bulk strings.
func encodeCommand(args []string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return b
}
