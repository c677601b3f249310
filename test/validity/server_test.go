package validity_test

import (
	"strconv"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// protection is until when a server keeps a hold's lock for it.
type protection struct {
	// atMost is the latest time, whatever other owners may legally do next.
	atMost time.Time
	// atLeast is the earliest time at which the hold may be given up.
	atLeast time.Time
}

// inspect reads what a lock has of an owner, and returns two times in milliseconds: those of
// protection. It is written from wire-protocol.md, §3, §6 and §11, and knows no script of Redlatch.
//
// A reader is protected by the lock and by its longest marker, because the next reader to leave
// shortens the lock to the longest marker. But nobody else is in a lock that its own writer has.
const inspect = `
local lock, owner, kind = KEYS[1], ARGV[1], ARGV[2]
local left = redis.call('pttl', lock)
local mode = redis.call('hget', lock, 'mode')
local none = {0, 0}
if kind == 'read' then
    local marked = 0
    for i = 1, tonumber(redis.call('hget', lock, owner) or 0) do
        marked = math.max(marked, redis.call('pttl', '{' .. lock .. '}:' .. owner .. ':rwlock_timeout:' .. i))
    end
    local least = math.min(left, marked)
    if redis.call('hexists', lock, owner) == 0 then return none end
    return {mode == 'write' and left or least, least}
elseif kind == 'write' then
    if redis.call('hexists', lock, owner .. ':write') == 0 or mode ~= 'write' then return none end
    return {left, left}
elseif kind == 'grouped' then
    local time = redis.call('time')
    local now, least, values = time[1] * 1000 + time[2] / 1000, left < 0 and math.huge or left, 0
    local hash = redis.call('hgetall', lock)
    for i = 1, #hash, 2 do
        local value, holder = hash[i]:match('^([^:]+):(' .. owner:gsub('%-', '%%-') .. ':.*):expire_time$')
        if value and redis.call('hget', lock, value) == holder then
            values, least = values + 1, math.min(least, hash[i + 1] - now)
        end
    end
    if values < 2 then return none end
    return {math.floor(least), math.floor(least)}
end
if redis.call('hexists', lock, owner) == 0 then return none end
return {left, left}`

// protectionOf asks the server about a hold of a lock.
func protectionOf(conn *redistest.Conn, name, kind string, owner redlatch.Owner) (p protection, err error) {
	before := time.Now()
	reply, err := conn.Do("EVAL", inspect, "1", name, owner.String(), kind)
	if err != nil {
		return p, err
	}
	const rounding = time.Millisecond
	left := reply.List()
	return protection{
		atMost:  time.Now().Add(time.Duration(left[0].Int())*time.Millisecond + rounding),
		atLeast: before.Add(time.Duration(left[1].Int()) * time.Millisecond),
	}, nil
}

// The read side as a Java process uses it, with a marker for each hold (wire-protocol.md §6).
const (
	javaEnters = `
local lock, owner, lease = KEYS[1], ARGV[1], tonumber(ARGV[2])
local mode = redis.call('hget', lock, 'mode')
if mode and mode ~= 'read' then return 0 end
redis.call('hset', lock, 'mode', 'read')
local count = redis.call('hincrby', lock, owner, 1)
redis.call('set', '{' .. lock .. '}:' .. owner .. ':rwlock_timeout:' .. count, '1', 'px', lease)
redis.call('pexpire', lock, math.max(redis.call('pttl', lock), lease))
return 1`
	javaLeaves = `
local lock, owner = KEYS[1], ARGV[1]
if redis.call('hexists', lock, owner) == 0 then return 0 end
local count = redis.call('hincrby', lock, owner, -1)
if count == 0 then redis.call('hdel', lock, owner) end
redis.call('del', '{' .. lock .. '}:' .. owner .. ':rwlock_timeout:' .. count + 1)
local longest, fields = 0, redis.call('hgetall', lock)
for i = 1, #fields, 2 do
    for hold = 1, tonumber(fields[i + 1]) or 0 do
        local marker = '{' .. lock .. '}:' .. fields[i] .. ':rwlock_timeout:' .. hold
        longest = math.max(longest, redis.call('pttl', marker))
    end
end
if longest > 0 then return redis.call('pexpire', lock, longest) end
return redis.call('del', lock)`
)

// javaReader is the owner of a Java process.
const javaReader = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
