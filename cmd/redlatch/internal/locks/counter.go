package locks

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/topology"
)

// Counter is the state of a semaphore or a countdown latch.
type Counter struct {
	Value int64 `json:"value"` // the free permits, or the count of a latch
	Held  int64 `json:"held"`  // the held permits of an expirable semaphore
	// Partial means that Value and Held are lower bounds, because the user lacks the rights to
	// count more than 100 permits.
	Partial bool `json:"partial,omitempty"`
	// Unleased is the number of held permits that have no lease.
	Unleased int64 `json:"withoutLease,omitempty"`
	// Unset is true if the semaphore has waiters, but its key does not exist.
	Unset bool `json:"unset,omitempty"`
}

// Noun returns "a countdown latch" or "a semaphore", for messages about a [Counter].
func (k Kind) Noun() string {
	if k == Latch {
		return "a countdown latch"
	}
	return "a semaphore"
}

// CounterValue parses text as an integer. It reports whether text has exactly the form that Redis
// writes, without a plus sign or leading zeros.
func CounterValue(text string) (value int64, is bool) {
	value, err := strconv.ParseInt(text, 10, 64)
	return value, err == nil && strconv.FormatInt(value, 10) == text
}

// counterState collects the replies about a key that may be a semaphore or a latch.
type counterState struct {
	name                 string
	first, last          []rueidis.ZScore // the permits whose leases end first and last
	forPermits, forLatch int              // subscribers of the semaphore's and the latch's channel
	value                string
	left                 Millis // the TTL of the key
	out, over            int    // all permits, and expired permits; counted only if first is full
	endless, overflowed  int    // permits without a lease (see decodePermit); counted only if first is full
	unread, uncounted    bool   // the user may not read the keys, or count the permits
}

// kind returns the kind of semaphore or latch, or NoLock if the key seems to be neither. It decides
// by the permits and the subscribers, because every kind stores a plain integer in the key.
func (c *counterState) kind() Kind {
	foreign := func(permit rueidis.ZScore) bool { return !IsPermit(permit) }
	switch {
	case len(c.first) > 0 && !slices.ContainsFunc(c.first, foreign):
		return Permits
	case c.forPermits > 0:
		return Semaphore
	case c.forLatch > 0:
		return Latch
	default:
		return NoLock
	}
}

// counters returns the state of each named key that is a semaphore or a latch. unread is the number
// of keys that the user may not read.
//
// counters sends GET only for keys that have permits or subscribers, because an unrelated string
// can be very long.
func (s *Servers) counters(ctx context.Context, n *topology.Node, names []string) (found []Lock, unread int, err error) {
	if len(names) == 0 {
		return nil, 0, nil
	}
	var now time.Time
	states, queries := make([]counterState, len(names)), []Query{Into(&now, AsTime, "TIME")}
	for i, name := range names {
		c := &states[i]
		c.name = name
		queries = append(queries, c.permits(&c.first, 0, maxHoldersRead-1))
		queries = append(queries, s.Subscribers(&c.forPermits, name, counter.SemaphoreChannel(name))...)
		queries = append(queries, s.LatchWaiters(&c.forLatch, name)...)
	}
	if err := s.Ask(ctx, n, queries...); err != nil {
		return nil, 0, err
	}
	queries = nil
	for i := range states {
		queries = append(queries, states[i].numbers(now)...)
	}
	if err := s.Ask(ctx, n, queries...); err != nil {
		return nil, 0, err
	}
	for i := range states {
		if l, is := states[i].lock(n.Address(), now); is {
			found = append(found, l)
		} else if states[i].unread {
			unread++
		}
	}
	return found, unread, nil
}

// LatchWaiters returns queries that add the number of a latch's subscribers to *sum. In a cluster,
// a latch's name cannot have a hash tag, so LatchWaiters returns nil for such a name.
func (s *Servers) LatchWaiters(sum *int, name string) []Query {
	if s.Topology.Clustered() && config.Slot(counter.LatchChannel(name)) != config.Slot(name) {
		return nil
	}
	return s.Subscribers(sum, name, counter.LatchChannel(name))
}

func (c *counterState) permits(to *[]rueidis.ZScore, from, until int) Query {
	return IfAny(to, (*rueidis.RedisMessage).AsZScores,
		"ZRANGE", counter.PermitsKey(c.name), strconv.Itoa(from), strconv.Itoa(until), "WITHSCORES").IfAllowed(&c.unread)
}

// numbers returns the queries for a counter's value, TTL and permits, or nil if the key is not a
// counter. The permits are read again right after the value, so that both are consistent.
func (c *counterState) numbers(now time.Time) []Query {
	if c.kind() == NoLock {
		return nil
	}
	queries := []Query{
		Into(&c.left, AsTTL, "PTTL", c.name).IfAllowed(&c.unread), IfAny(&c.value, AsText, "GET", c.name).IfAllowed(&c.unread),
		c.permits(&c.first, 0, maxHoldersRead-1),
	}
	if len(c.first) < maxHoldersRead {
		return queries
	}
	key := counter.PermitsKey(c.name)
	return append(queries, c.permits(&c.last, -maxHoldersRead, -1),
		IfAny(&c.out, AsNumber, "ZCARD", key).IfAllowed(&c.uncounted),
		IfAny(&c.endless, AsNumber, "ZCOUNT", key, strconv.FormatInt(neverExpires, 10), "+inf").IfAllowed(&c.uncounted),
		IfAny(&c.overflowed, AsNumber, "ZCOUNT", key, "-inf", "(0").IfAllowed(&c.uncounted),
		IfAny(&c.over, AsNumber, "ZCOUNT", key, "0", strconv.FormatInt(now.UnixMilli(), 10)).IfAllowed(&c.uncounted))
}

// lock builds a Lock from the collected replies, and reports whether the key is a semaphore or a
// latch. The TTL of the result is the longest remaining lease of any permit.
func (c *counterState) lock(server string, now time.Time) (l Lock, is bool) {
	value, is := CounterValue(c.value)
	l = newLock(c.name, server)
	l.Kind, l.Waiting, l.Counter = c.kind(), c.forPermits+c.forLatch, &Counter{Value: value}
	switch {
	case !is && c.left == 0 && c.forPermits > 0 && !c.unread:
		l.Kind, l.Counter.Unset = Semaphore, true
		return l, true
	case !is || l.Kind != Permits:
		return l, is && l.Kind != NoLock
	}
	l.permits = unexpiredPermits(slices.Concat(c.first, c.last), now)
	for _, p := range l.permits {
		l.TTL = max(l.TTL, p.Lease)
		if p.Lease == NoTTL {
			l.Counter.Unleased++
		}
	}
	out, over := len(c.first), len(c.first)-len(unexpiredPermits(c.first, now))
	l.Counter.Partial = out == maxHoldersRead
	if len(c.last) > 0 && !c.uncounted {
		out, over, l.Counter.Unleased, l.Counter.Partial = c.out, c.over, int64(c.endless+c.overflowed), false
	}
	l.Counter.Value, l.Counter.Held = value+int64(over), int64(out-over)
	if l.Counter.Unleased > 0 {
		l.TTL = NoTTL
	}
	return l, true
}

// readCounter checks whether the key d.Name is a semaphore or a latch, and if so adds its state to
// d. Redis stores both as plain integers, so the value alone does not show the kind.
func (s *Servers) readCounter(ctx context.Context, n *topology.Node, d *Details) error {
	if len(d.Keys) == 0 && d.Waiting == 0 {
		return s.readUnset(ctx, n, d)
	}
	if _, is := CounterValue(d.value); !is {
		return nil
	}
	found, unread, err := s.counters(ctx, n, []string{d.Name})
	d.semaphoreUnreadable = unread > 0
	if len(found) == 0 { // read the value again: the last waiter or holder may have changed it
		return cmp.Or(err, s.readValue(ctx, n, d))
	}
	d.Lock, d.Permits = found[0], found[0].permits[:min(len(found[0].permits), maxHoldersRead)]
	channel := Channel{counter.SemaphoreChannel(d.Name), d.Waiting}
	if d.Kind == Latch {
		channel.Name = counter.LatchChannel(d.Name)
	}
	if d.Waiting > 0 {
		d.Channels = append(d.Channels, channel)
	}
	if d.Kind != Permits {
		return nil
	}
	key := Key{Name: counter.PermitsKey(d.Name), Type: "zset"}
	err = s.Ask(ctx, n, Into(&key.TTL, AsTTL, "PTTL", key.Name))
	d.Keys = append(d.Keys, key)
	return err
}

// readUnset checks whether clients wait for a semaphore whose key does not exist, and if so records
// that in d. The key is missing if nobody has set the permits, or if Redis lost the key.
func (s *Servers) readUnset(ctx context.Context, n *topology.Node, d *Details) error {
	channel := counter.SemaphoreChannel(d.Name)
	err := s.Ask(ctx, n, s.Subscribers(&d.Waiting, d.Name, channel)...)
	if d.Waiting > 0 {
		d.Kind, d.Counter = Semaphore, &Counter{Unset: true}
		d.Channels = append(d.Channels, Channel{channel, d.Waiting})
	}
	return err
}
