//go:build !race

// The model has one goroutine, so the race detector would only make it ten times slower.

package window

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/internal/clock"
)

// fleet is a model of clients with a window each, and one server that runs requests in order of
// arrival. A section is a grant and a release. The model covers minutes in a fraction of a second.
type fleet struct {
	clients  int
	perCall  time.Duration // the server's time for one request
	deadline time.Duration
	length   time.Duration
	rate     func(now time.Duration) float64       // sections a second
	distance func(now time.Duration) time.Duration // round trip at an idle server
	stagger  time.Duration                         // between the starts of two clients
	hidden   bool                                  // the server does not report its time, and the clients have ShedWhenSlow

	now, busyUntil time.Duration
	worked         time.Duration // by the server, when it has reached busyUntil
	events         events
	finished       []int // by the second of arrival
	failed         []int
	longest        []time.Duration // round trip, by second
}

type event struct {
	at time.Duration
	do func()
}

type events []event

func (e *events) Len() int           { return len(*e) }
func (e *events) Less(i, j int) bool { return (*e)[i].at < (*e)[j].at }
func (e *events) Swap(i, j int)      { (*e)[i], (*e)[j] = (*e)[j], (*e)[i] }
func (e *events) Push(x any)         { *e = append(*e, x.(event)) }

func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

func (f *fleet) instant() clock.Instant { return clock.Instant(f.now) }

func (f *fleet) at(when time.Duration, do func()) { heap.Push(&f.events, event{when, do}) }

func (f *fleet) send(replied func()) {
	half := f.distance(f.now) / 2
	f.at(f.now+half, func() {
		f.busyUntil = max(f.busyUntil, f.now) + f.perCall
		f.worked += f.perCall
		f.at(f.busyUntil+half, replied)
	})
}

type modelClient struct {
	*fleet
	window  *Window
	waiting map[*Ticket]time.Duration // the arrival of each call
	oldest  []*Ticket
	served  uint64
}

func (c *modelClient) call() {
	defer c.startServed()
	if credit := c.window.Take(c.instant(), c.deadline); credit.Valid() {
		c.section(credit, c.now)
		return
	}
	ticket := c.window.Enqueue(c.instant(), Request{Deadline: c.instant().Add(c.deadline), WaitEnds: NoDeadline, CallTime: c.deadline})
	c.waiting[ticket] = c.now
	c.oldest = append(c.oldest, ticket)
	c.at(c.now+c.deadline, func() {
		if arrived, waits := c.waiting[ticket]; waits {
			delete(c.waiting, ticket)
			c.window.Leave(c.instant(), ticket)
			c.failed[arrived/time.Second]++
		}
	})
}

func (c *modelClient) startServed() {
	if c.served == c.window.queue.served {
		return
	}
	c.served = c.window.queue.served
	c.oldest = slices.DeleteFunc(c.oldest, func(ticket *Ticket) bool {
		if ticket.list != nil {
			return false
		}
		if arrived, waits := c.waiting[ticket]; waits {
			delete(c.waiting, ticket)
			c.section(c.window.Leave(c.instant(), ticket), arrived)
		}
		return true
	})
}

func (c *modelClient) section(credit Credit, arrived time.Duration) {
	sent, second := c.now, arrived/time.Second
	c.send(func() {
		c.longest[second] = max(c.longest[second], c.now-sent)
		if c.now < arrived+c.deadline {
			c.finished[second]++
		} else {
			c.failed[second]++
		}
		c.send(func() {})
		if credit.Replied(c.instant(), 0) {
			c.ask(0, 0, 40*ms)
		}
		c.startServed()
	})
}

// ask reads the server's time behind all its requests. lastAt is 0 for the first reading.
func (c *modelClient) ask(lastAt, lastWorked, pause time.Duration) {
	at, worked := max(c.busyUntil, c.now), c.worked
	c.at(at+c.distance(c.now), func() {
		if lastAt > 0 {
			c.window.Report(c.instant(), float64(worked-lastWorked)/float64(at-lastAt)*2/3)
			c.startServed()
		}
		c.at(c.now+pause, func() {
			if c.window.KeepAsking(c.instant()) {
				c.ask(at, worked, min(2*pause, 500*ms))
			}
		})
	})
}

// withEachEvidence runs a test with a server that reports its time, and with ShedWhenSlow.
func withEachEvidence(t *testing.T, name string, test func(t *testing.T, hidden bool)) {
	for _, hidden := range []bool{false, true} {
		t.Run(fmt.Sprintf("%s/hidden=%v", name, hidden), func(t *testing.T) {
			t.Parallel()
			test(t, hidden)
		})
	}
}

func (f *fleet) run() {
	seconds := f.length / time.Second
	f.finished, f.failed, f.longest = make([]int, seconds), make([]int, seconds), make([]time.Duration, seconds)
	random := rand.New(rand.NewPCG(1, 2))
	var clients []*modelClient
	for range f.clients {
		clients = append(clients, &modelClient{fleet: f, window: New(f.hidden, lease), waiting: map[*Ticket]time.Duration{}})
	}
	var arrive func()
	arrive = func() {
		started := f.clients
		if f.stagger > 0 {
			started = min(started, 1+int(f.now/f.stagger))
		}
		clients[random.IntN(started)].call()
		if next := f.now + time.Duration(random.ExpFloat64()/f.rate(f.now)*float64(time.Second)); next < f.length {
			f.at(next, arrive)
		}
	}
	f.at(0, arrive)
	for len(f.events) > 0 {
		e := heap.Pop(&f.events).(event)
		f.now = e.at
		e.do()
	}
}

// assertPrompt bounds the round trips from the given second on. Without ShedWhenSlow, a client ends
// its throttling when its evidence expires, and replies get late again for a moment. So the queue
// may then take 400 ms in most seconds, and the deadline holds for nine seconds in ten.
func (f *fleet) assertPrompt(t *testing.T, from int, distance, bound time.Duration) {
	t.Helper()
	longest := slices.Sorted(slices.Values(f.longest[from:]))
	if f.hidden {
		assert.Less(t, slices.Max(longest), distance+bound)
		return
	}
	assert.Less(t, longest[len(longest)/2], distance+400*ms)
	assert.Less(t, longest[len(longest)*9/10], f.deadline)
}

func sum(counts []int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}

func always[T any](value T) func(time.Duration) T { return func(time.Duration) T { return value } }

func step[T any](before T, at time.Duration, after T) func(time.Duration) T {
	return func(now time.Duration) T {
		if now < at {
			return before
		}
		return after
	}
}

// A client that took the server's queue for distance would let that queue grow without an end.
func TestLastingOverloadKeepsRepliesPrompt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		clients           int
		overload          float64
		distance, stagger time.Duration
	}{
		{clients: 1, overload: 2}, {clients: 3, overload: 2}, {clients: 3, overload: 10}, {clients: 10, overload: 2},
		{clients: 20, overload: 2}, {clients: 30, overload: 2}, {clients: 30, overload: 10},
		{clients: 3, overload: 2, stagger: 7 * time.Second}, {clients: 10, overload: 2, stagger: 3100 * ms},
		{clients: 30, overload: 4, stagger: 1300 * ms},
		{clients: 1, overload: 2, distance: 150 * ms}, {clients: 10, overload: 2, distance: 70 * ms},
	} {
		withEachEvidence(t, fmt.Sprintf("%+v", c), func(t *testing.T, hidden bool) {
			f := &fleet{
				clients: c.clients, perCall: ms, deadline: 500*ms + 3*c.distance, length: time.Minute, stagger: c.stagger,
				rate: step(300, 2*time.Second, 500*c.overload), distance: always(cmp.Or(c.distance, ms)), hidden: hidden,
			}
			f.run()
			share := float64(sum(f.finished[45:])) / 15 / 500
			least := 0.95
			if c.distance > 0 { // a distant server is idle for a moment after each cut
				least = 0.8
			}
			assert.GreaterOrEqual(t, share, least)
			f.assertPrompt(t, 45, c.distance, 350*ms)
		})
	}
}

func TestWindowFollowsAServerThatMovesAway(t *testing.T) {
	t.Parallel()
	for _, distance := range []time.Duration{55 * ms, 70 * ms, 150 * ms, 210 * ms} {
		for _, rate := range []float64{20, 1500} {
			f := &fleet{
				clients: 1, perCall: ms / 50, deadline: time.Second, length: 10 * time.Second,
				rate: always(rate), distance: step(ms, 2*time.Second, distance),
			}
			f.run()
			assert.Zero(t, sum(f.failed[5:]), "%v calls a second, %v away: %v", rate, distance, f.failed)
		}
	}
}

// The client that gets the most credits also has the calls with the most time left. If that time
// set its tolerance, the client would keep a queue that the others take for distance.
func TestNoClientTakesTheQueueOfAnotherForDistance(t *testing.T) {
	t.Parallel()
	for _, clients := range []int{2, 3, 5, 10} {
		withEachEvidence(t, strconv.Itoa(clients), func(t *testing.T, hidden bool) {
			f := &fleet{
				clients: clients, perCall: 5 * ms, deadline: 500 * ms, length: 2 * time.Minute,
				rate: step(60.0, 2*time.Second, 200), distance: always(ms), hidden: hidden,
			}
			f.run()
			f.assertPrompt(t, 30, 0, 220*ms)
		})
	}
}

func TestWindowFollowsAServerThatMovesBehindAJitteryLink(t *testing.T) {
	t.Parallel()
	for _, jitter := range []time.Duration{30 * ms, 100 * ms, 200 * ms} {
		random := rand.New(rand.NewPCG(1, 2))
		f := &fleet{clients: 1, perCall: ms / 50, deadline: 500 * ms, length: 15 * time.Second, rate: always(500.0)}
		f.distance = func(now time.Duration) time.Duration {
			if now < 2*time.Second {
				return ms
			}
			return 70*ms + time.Duration(random.Int64N(int64(jitter)))
		}
		f.run()
		assert.Zero(t, sum(f.failed[8:]), "jitter of %v: %v", jitter, f.failed)
	}
}
