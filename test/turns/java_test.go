package turns_test

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
)

// java behaves as a process with Redisson does, as far as turns can tell. It never stands back. It
// listens for as long as a thread waits, each message wakes one thread, and it is a bit slow.
type java struct {
	uncounted bool // it listens at a replica
	writes    bool // it takes the write side of a read/write lock
	reads     bool // it takes the read side
	spins     bool // it polls, and publishes nothing
	permits   bool // it takes a permit of a semaphore
	expiring  bool // and notes that in the sorted set
}

// jvm is a java at work.
type jvm struct {
	java
	*network
	trip     time.Duration
	channel  string
	woken    chan struct{}
	requests atomic.Int64

	mu      sync.Mutex
	waiters int
	leave   func()
}

const (
	javaAcquire = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
redis.call('hset', KEYS[1], ARGV[1], 1)
if ARGV[2] == 'true' then redis.call('hset', KEYS[1], 'mode', 'write') end
return redis.call('pexpire', KEYS[1], 30000)`
	javaRead = `if redis.call('hget', KEYS[1], 'mode') == 'write' then return 0 end
redis.call('hset', KEYS[1], 'mode', 'read', ARGV[1], 1)
redis.call('set', KEYS[2], 1, 'px', 30000)
return redis.call('pexpire', KEYS[1], 30000)`
	javaEndRead = `redis.call('hdel', KEYS[1], ARGV[1]) redis.call('del', KEYS[3])
if redis.call('hlen', KEYS[1]) > 1 then return 0 end
` + javaRelease
	javaTake = `if tonumber(redis.call('get', KEYS[1])) < 1 then return 0 end
if ARGV[2] == 'true' then redis.call('zadd', KEYS[2], '9999999999999', ARGV[1]) end
redis.call('incrby', KEYS[1], '-1') return 1`
	javaGive    = `redis.call('zrem', KEYS[2], ARGV[1]) redis.call('incrby', KEYS[1], '1') return redis.call('publish', KEYS[3], 1)`
	javaRelease = `redis.call('del', KEYS[1]) return redis.call('publish', KEYS[2], 0)`
)

var threads atomic.Int64

func (j java) start(n *network, trip time.Duration) acquire {
	p := &jvm{java: j, network: n, trip: trip, channel: "redisson_lock__channel:{" + name + "}", woken: make(chan struct{}, 1)}
	if j.writes {
		p.channel = "redisson_rwlock:{" + name + "}"
	}
	if j.reads {
		p.channel, p.woken = "redisson_rwlock:{"+name+"}", make(chan struct{}, 1024)
	}
	if j.permits {
		p.channel, p.woken = "redisson_sc:{"+name+"}", make(chan struct{}, 1024)
	}
	if j.uncounted {
		p.watchKey()
	}
	return p.acquire
}

// request takes a round trip, and the time that the JVM needs.
func (p *jvm) request(args ...string) any {
	time.Sleep(p.trip/2 + 200*time.Microsecond + time.Duration(p.requests.Add(1)*7919%400)*time.Microsecond)
	reply, err := p.redis.Do(args...)
	assert.NoError(p.t, err) //nolint:testifylint // this is not the goroutine of the test
	time.Sleep(p.trip / 2)
	return reply
}

func (p *jvm) acquire() func() {
	field := "c3590200-9223-43d0-9f98-6203ca7bd700:" + strconv.FormatInt(threads.Add(1), 10)
	if p.writes {
		field += ":write"
	}
	try := func() bool {
		return p.request("EVAL", javaAcquire, "1", name, field, strconv.FormatBool(p.writes)) == int64(1)
	}
	release := []string{"EVAL", javaRelease, "2", name, p.channel}
	if marker := "{" + name + "}:" + field + ":rwlock_timeout:1"; p.reads {
		try = func() bool { return p.request("EVAL", javaRead, "2", name, marker, field) == int64(1) }
		release = []string{"EVAL", javaEndRead, "3", name, p.channel, marker, field}
	}
	if set := "{" + name + "}:timeout"; p.permits {
		try = func() bool {
			return p.request("EVAL", javaTake, "2", name, set, field, strconv.FormatBool(p.expiring)) == int64(1)
		}
		release = []string{"EVAL", javaGive, "3", name, set, p.channel, field}
	}
	switch {
	case p.spins:
		for pause := ms; !try(); pause = min(2*pause+time.Duration(p.requests.Load()%3)*ms, 128*ms) {
			time.Sleep(pause)
		}
		release = []string{"DEL", name}
	case !try():
		p.listen(1)
		for !try() {
			<-p.woken
		}
		p.listen(-1)
	}
	return func() { p.request(release...) }
}

func (p *jvm) wake() {
	time.AfterFunc(p.trip/2, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.woken) >= max(p.waiters, 1) {
			return
		}
		select {
		case p.woken <- struct{}{}:
		default:
		}
		for p.reads && len(p.woken) < p.waiters { // a writer's release wakes all readers
			p.woken <- struct{}{}
		}
	})
}

// listen counts a thread that begins or ends to wait.
func (p *jvm) listen(change int) {
	p.mu.Lock()
	p.waiters += change
	first := change > 0 && p.waiters == 1
	switch {
	case p.uncounted:
	case first:
		p.leave = p.subscribe(p.channel, p.wake)
	case p.waiters == 0:
		p.leave()
	}
	p.mu.Unlock()
	if first {
		time.Sleep(p.trip)
	}
}

// watchKey stands for a subscription that the master does not know of.
func (p *jvm) watchKey() {
	ctx := p.t.Context()
	p.running.Go(func() {
		for last := int64(0); ctx.Err() == nil; time.Sleep(250 * time.Microsecond) {
			if offset := p.redis.Offset(); offset != last {
				last = offset
				if exists, _ := p.redis.Do("EXISTS", name); exists == int64(0) {
					p.wake()
				}
			}
		}
	})
}

// subscribe calls released for each message that says that a lock is free, until leave.
func (n *network) subscribe(channel string, released func()) (leave func()) {
	ignored := "2"
	if strings.HasPrefix(channel, "redisson_sc") {
		ignored = "0"
	}
	client, server := net.Pipe()
	n.running.Go(func() { n.redis.Serve(server) })
	_, err := fmt.Fprintf(client, "*2\r\n$9\r\nSUBSCRIBE\r\n$%d\r\n%s\r\n", len(channel), channel)
	assert.NoError(n.t, err) //nolint:testifylint // this is not the goroutine of the test
	n.running.Go(func() {
		for buffer := make([]byte, 4096); ; {
			size, err := client.Read(buffer)
			if err != nil {
				return
			}
			for range bytes.Count(buffer[:size], []byte("}\r\n$")) - bytes.Count(buffer[:size], []byte("}\r\n$1\r\n"+ignored)) {
				released()
			}
		}
	})
	return func() { _ = client.Close() }
}
