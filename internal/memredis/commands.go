package memredis

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// command describes one Redis command in the table commands. Exactly one of run and session is set.
type command struct {
	name    string
	arity   int // the number of words, including the name; -n means at least n
	writes  bool
	run     func(s *Server, args []string) any
	session func(c *Session, args []string) any // needs a connection
}

// acceptsWordCount reports whether the command accepts a request with this number of words.
func (c command) acceptsWordCount(words int) bool {
	return words == c.arity || c.arity < 0 && words >= -c.arity
}

// commands has each command by its name in small letters, as scripts write it, and in capitals, as
// clients do.
var commands = make(map[string]command)

// findCommand looks up a command by its name, in any letter case.
func findCommand(name string) (c command, known bool) {
	c, known = commands[name]
	if !known {
		c, known = commands[strings.ToLower(name)]
	}
	return c, known
}

func init() { // not in the declaration: scripts look up commands
	for _, c := range slices.Concat(keyCommands(), serverCommands()) {
		commands[c.name], commands[strings.ToUpper(c.name)] = c, c
	}
}

func keyCommands() []command {
	return []command{
		{"del", -2, true, del, nil},
		{"exists", -2, false, exists, nil},
		{"type", 2, false, typeOf, nil},
		{"pexpire", 3, true, pexpire, nil},
		{"pttl", 2, false, pttl, nil},
		{"persist", 2, true, persist, nil},
		{"dbsize", 1, false, dbsize, nil},
		{"flushall", -1, true, flushall, nil},

		{"get", 2, false, get, nil},
		{"set", -3, true, set, nil},
		{"incr", 2, true, incr, nil},
		{"decr", 2, true, decr, nil},
		{"incrby", 3, true, incrby, nil},

		{"hset", -4, true, hset, nil},
		{"hget", 3, false, query(hget), nil},
		{"hmget", -3, false, query(hmget), nil},
		{"hdel", -3, true, removeEach((*hash).remove), nil},
		{"hexists", 3, false, query(hexists), nil},
		{"hlen", 2, false, query(hlen), nil},
		{"hkeys", 2, false, query(hkeys), nil},
		{"hgetall", 2, false, query(hgetall), nil},

		{"rpush", -3, true, rpush, nil},
		{"lpop", 2, true, lpop, nil},
		{"llen", 2, false, query(llen), nil},
		{"lindex", 3, false, lindex, nil},
		{"lrange", 4, false, lrange, nil},
		{"lrem", 4, true, lrem, nil},

		{"zadd", -4, true, zadd, nil},
		{"zincrby", 4, true, zincrby, nil},
		{"zrem", -3, true, removeEach((*sortedSet).remove), nil},
		{"zcard", 2, false, query(zcard), nil},
		{"zcount", 4, false, zcount, nil},
		{"zscore", 3, false, query(zscore), nil},
		{"zrange", -4, false, zrange, nil},
	}
}

func serverCommands() []command {
	return []command{
		{"ping", -1, false, nil, ping},
		{"echo", 2, false, func(_ *Server, args []string) any { return args[0] }, nil},
		{"select", 2, false, func(*Server, []string) any { return ok }, nil},
		{"time", 1, false, serverTime, nil},
		{"info", -1, false, info, nil},
		{"role", 1, false, role, nil},
		{"eval", -3, false, eval, nil},
		{"evalsha", -3, false, evalSHA, nil},
		{"script", -2, false, script, nil},
		{"publish", 3, false, publish(plainChannels), nil},
		{"spublish", 3, false, publish(shardedChannels), nil},

		{"hello", -1, false, nil, hello},
		{"client", -2, false, nil, client},
		{"asking", 1, false, nil, asking},
		{"wait", 3, false, nil, waitForReplicas},
		{"subscribe", -2, false, nil, subscribe(plainChannels)},
		{"ssubscribe", -2, false, nil, subscribe(shardedChannels)},
		{"unsubscribe", -1, false, nil, unsubscribe(plainChannels)},
		{"sunsubscribe", -1, false, nil, unsubscribe(shardedChannels)},
	}
}

// query makes a command that reads the collection at its key. run gets the arguments after the key,
// and an empty collection if the key is missing.
func query[T any](run func(collection *T, args []string) any) func(*Server, []string) any {
	return func(s *Server, args []string) any {
		collection, right := readValue[*T](s, args[0])
		if !right {
			return wrongType
		}
		return run(cmp.Or(collection, new(T)), args[1:])
	}
}

// removeEach makes a command that removes the named items from the collection at its key.
func removeEach[T any](remove func(collection *T, name string) bool) func(*Server, []string) any {
	return func(s *Server, args []string) any {
		collection, right := readValue[*T](s, args[0])
		if collection == nil {
			return replyForMissing(right, int64(0))
		}
		removed := 0
		for _, name := range args[1:] {
			if remove(collection, name) {
				removed++
			}
		}
		if removed > 0 {
			s.finishWrite(args[0])
		}
		return intReply(removed)
	}
}

const (
	syntaxError = failure("ERR syntax error")
	notInteger  = failure("ERR value is not an integer or out of range")
	notFloat    = failure("ERR value is not a valid float")
)

func intReply(n int) any { return int64(n) }

func boolReply(is bool) any {
	if is {
		return int64(1)
	}
	return int64(0)
}

func del(s *Server, keys []string) any {
	n := 0
	for _, key := range keys {
		if s.findKeyData(key) != nil {
			s.remove(key)
			n++
		}
	}
	return intReply(n)
}

func exists(s *Server, keys []string) any { return intReply(len(keys) - s.missing(keys)) }

func typeOf(s *Server, args []string) any {
	e := s.findKeyData(args[0])
	if e == nil {
		return status("none")
	}
	switch e.value.(type) {
	case *hash:
		return status("hash")
	case *list:
		return status("list")
	case *sortedSet:
		return status("zset")
	}
	return status("string")
}

func pexpire(s *Server, args []string) any {
	ms, err := strconv.ParseInt(args[1], 10, 64)
	if err != nil {
		return notInteger
	}
	if ms > math.MaxInt64-s.now || ms < math.MinInt64+s.now {
		return failure("ERR invalid expire time in 'pexpire' command")
	}
	e := s.findKeyData(args[0])
	if e == nil {
		return boolReply(false)
	}
	if ms <= 0 {
		s.remove(args[0])
		return boolReply(true)
	}
	e.expires = s.now + ms
	s.markChanged(args[0])
	return boolReply(true)
}

func pttl(s *Server, args []string) any {
	switch e := s.findKeyData(args[0]); {
	case e == nil:
		return int64(-2)
	case e.expires == 0:
		return int64(-1)
	default:
		return e.expires - s.now
	}
}

func persist(s *Server, args []string) any {
	e := s.findKeyData(args[0])
	if e == nil || e.expires == 0 {
		return boolReply(false)
	}
	e.expires = 0
	s.markChanged(args[0])
	return boolReply(true)
}

func dbsize(s *Server, _ []string) any { return intReply(len(s.keys)) }

func flushall(s *Server, _ []string) any {
	for key := range s.keys {
		s.remove(key)
	}
	s.announceFlush()
	return ok
}

func get(s *Server, args []string) any {
	value, right := readValue[string](s, args[0])
	switch {
	case !right:
		return wrongType
	case s.findKeyData(args[0]) == nil:
		return nil
	}
	return value
}

// set implements the command SET. PX is its only option.
func set(s *Server, args []string) any {
	e := &keyData{value: args[1]}
	if len(args) > 2 {
		if len(args) != 4 || !strings.EqualFold(args[2], "px") {
			return syntaxError
		}
		ms, err := strconv.ParseInt(args[3], 10, 64)
		if err != nil {
			return notInteger
		}
		if ms <= 0 || ms > math.MaxInt64-s.now {
			return failure("ERR invalid expire time in 'set' command")
		}
		e.expires = s.now + ms
	}
	s.keys[args[0]] = e
	s.markChanged(args[0])
	return ok
}

func incr(s *Server, args []string) any { return addToNumber(s, args, 1) }
func decr(s *Server, args []string) any { return addToNumber(s, args, -1) }

func incrby(s *Server, args []string) any {
	by, err := strconv.ParseInt(args[1], 10, 64)
	if err != nil {
		return notInteger
	}
	return addToNumber(s, args, by)
}

// addToNumber adds by to the number at a key, as INCRBY does.
func addToNumber(s *Server, args []string, by int64) any {
	text, right := readValue[string](s, args[0])
	if !right {
		return wrongType
	}
	e := s.findKeyData(args[0])
	if e == nil {
		e, text = &keyData{}, "0"
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return notInteger
	}
	if by > 0 && n > math.MaxInt64-by || by < 0 && n < math.MinInt64-by {
		return failure("ERR increment or decrement would overflow")
	}
	e.value = strconv.FormatInt(n+by, 10)
	s.keys[args[0]] = e
	s.markChanged(args[0])
	return n + by
}

func rpush(s *Server, args []string) any {
	l, right := valueForWrite[list](s, args[0])
	if !right {
		return wrongType
	}
	l.items = append(l.items, args[1:]...)
	s.finishWrite(args[0])
	return intReply(len(l.items))
}

func lpop(s *Server, args []string) any {
	l, right := readValue[*list](s, args[0])
	if l == nil {
		return replyForMissing(right, nil)
	}
	first := l.items[0]
	l.items = slices.Delete(l.items, 0, 1)
	s.finishWrite(args[0])
	return first
}

// replyForMissing returns reply for a collection that does not exist, or WRONGTYPE if the key has
// another type.
func replyForMissing(right bool, reply any) any {
	if !right {
		return wrongType
	}
	return reply
}

func llen(l *list, _ []string) any { return intReply(len(l.items)) }

func lindex(s *Server, args []string) any {
	l, right := readValue[*list](s, args[0])
	if l == nil {
		return replyForMissing(right, nil)
	}
	i, err := strconv.Atoi(args[1])
	if err != nil {
		return notInteger
	}
	if i < 0 {
		i += len(l.items)
	}
	if i < 0 || i >= len(l.items) {
		return nil
	}
	return l.items[i]
}

func lrange(s *Server, args []string) any {
	first, errA := strconv.Atoi(args[1])
	last, errB := strconv.Atoi(args[2])
	if errA != nil || errB != nil {
		return notInteger
	}
	l, right := readValue[*list](s, args[0])
	if l == nil {
		return replyForMissing(right, []any{})
	}
	reply := []any{}
	for _, item := range itemsInRange(l.items, first, last) {
		reply = append(reply, item)
	}
	return reply
}

// itemsInRange returns the items from first to last. Negative numbers count from the end.
func itemsInRange[T any](items []T, first, last int) []T {
	n := len(items)
	if first < 0 {
		first = max(0, first+n)
	}
	if last < 0 {
		last += n
	}
	last = min(last, n-1)
	if first > last {
		return nil
	}
	return items[first : last+1]
}

func lrem(s *Server, args []string) any {
	limit, err := strconv.Atoi(args[1])
	if err != nil {
		return notInteger
	}
	l, right := readValue[*list](s, args[0])
	if l == nil {
		return replyForMissing(right, int64(0))
	}
	fromEnd := limit < 0
	if fromEnd {
		slices.Reverse(l.items)
		limit = -limit
	}
	removed := 0
	l.items = slices.DeleteFunc(l.items, func(item string) bool {
		if item != args[2] || limit != 0 && removed == limit {
			return false
		}
		removed++
		return true
	})
	if fromEnd {
		slices.Reverse(l.items)
	}
	if removed > 0 {
		s.finishWrite(args[0])
	}
	return intReply(removed)
}
