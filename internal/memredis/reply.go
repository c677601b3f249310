package memredis

import (
	"math"
	"strconv"
)

// What a command can reply, besides nil, int64, string and []any.
type (
	status  string   // a simple string such as OK
	failure string   // an error, which begins with its code
	double  float64  // a number with RESP3, its text otherwise
	pairs   []any    // a map with RESP3, a list otherwise
	push    []any    // a message outside of the replies with RESP3, a list otherwise
	ranked  []scored // a list of lists with RESP3, one list otherwise
	noReply struct{}
)

const ok = status("OK")

// flat is the reply with RESP2, and for scripts.
func (r ranked) flat() []any {
	list := []any{}
	for _, member := range r {
		list = append(list, member.name, formatDouble(member.score))
	}
	return list
}

// nested is the reply of the newer protocol.
func (r ranked) nested() []any {
	list := make([]any, len(r))
	for i, member := range r {
		list[i] = []any{member.name, double(member.score)}
	}
	return list
}

func formatDouble(f float64) string {
	if f == math.Trunc(f) && math.Abs(f) < 1e17 {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(f, 'g', 17, 64)
}

// encode appends a reply as a client of the protocol version gets it.
func encode(b []byte, reply any, version int) []byte {
	line := func(kind byte, text string) []byte { return append(append(append(b, kind), text...), "\r\n"...) }
	many := func(kind byte, n int, items []any) []byte {
		b = line(kind, strconv.Itoa(n))
		for _, item := range items {
			b = encode(b, item, version)
		}
		return b
	}
	if version < 3 {
		reply = asRESP2(reply)
	}
	switch r := reply.(type) {
	case noReply:
		return b
	case nil:
		if version < 3 { // the older protocol sends nil as a null string
			return line('$', "-1")
		}
		return line('_', "")
	case status:
		return line('+', string(r))
	case failure:
		return line('-', string(r))
	case int64:
		return line(':', strconv.FormatInt(r, 10))
	case string:
		b = line('$', strconv.Itoa(len(r)))
		return append(append(b, r...), "\r\n"...)
	case double:
		return line(',', formatDouble(float64(r)))
	case []any:
		return many('*', len(r), r)
	case pairs:
		return many('%', len(r)/2, r)
	case ranked:
		return encode(b, r.nested(), version)
	case push:
		return many('>', len(r), r)
	}
	panic("memredis: cannot encode a reply of an unknown type")
}

// asRESP2 is a reply for clients of the older protocol, which has fewer types.
func asRESP2(reply any) any {
	switch r := reply.(type) {
	case double:
		return formatDouble(float64(r))
	case pairs:
		return []any(r)
	case ranked:
		return r.flat()
	case push:
		return []any(r)
	default:
		return reply
	}
}
