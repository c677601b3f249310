package locks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/topology"
)

// Event is a change of a lock.
type Event struct {
	At     time.Time `json:"at"`
	What   What      `json:"event"`
	Owner  string    `json:"owner,omitempty"`
	Permit string    `json:"permit,omitempty"` // its id, in place of an owner
	Value  *int64    `json:"value,omitempty"`  // of a semaphore or a latch
	Count  int       `json:"count,omitempty"`  // holds of the owner
	TTL    Millis    `json:"ttlMs,omitempty"`
	Client *Client   `json:"client,omitempty"`
	Note   string    `json:"note,omitempty"` // of the owner or the permit
	Text   string    `json:"text,omitempty"` // of a message or a failure
}

// What says what has changed.
type What string

// The changes.
const (
	Held     What = "held" // since before the watch began
	Acquired What = "acquired"
	Entered  What = "count"    // the owner has another hold count
	Released What = "released" // or lost
	Renewed  What = "renewed"
	Detached What = "detached" // a ticket has taken over from the holder
	Resumed  What = "resumed"  // the owner or the permit has taken over from a ticket
	Queued   What = "queued"   // a waiter joined the queue of a fair lock
	Left     What = "left"     // a waiter left it
	Message  What = "message"
	Failed   What = "failed"   // the server does not say the state any more; Text says why
	Answered What = "answered" // it does so again

	Value       What = "value"   // the free permits of a semaphore, or the count of a latch
	Total       What = "total"   // of a semaphore of which permits that expire are out
	HeldPermits What = "permits" // how many are held, if they are too many to follow each
	Waiting     What = "waiting" // how many clients wait for a semaphore or a latch
	Opened      What = "opened"  // a latch for which somebody has waited
	Deleted     What = "deleted" // a number is gone; for a latch, that means open

	Unsubscribed What = "unsubscribed" // there are no messages any more; Text says why
	Subscribed   What = "subscribed"   // there are some again
)

// messageBuffer is how many messages can wait for their report. With more, the subscription stalls.
const messageBuffer = 4096

// watch is what Watch has seen.
type watch struct {
	servers  *Servers
	listener *listener
	heard    chan Event // from the listener
	last     Details
	silent   bool // the server does not say the state
	onEvent  func(Event)
}

// Watch reports the changes of a lock. It looks at the lock at the interval often, and after each
// message. It reports the message of a release first, unless that is later than longestCatchUp. If
// the server fails, Watch goes on, unless that is so at the first look.
//
// Watch ends with limited, which is a child of ctx. But only ctx ends the first look: without any
// report, the lock would seem to be free.
func (s *Servers) Watch(ctx, limited context.Context, name string, often time.Duration, report func(Event)) error {
	w := watch{servers: s, heard: make(chan Event, messageBuffer), onEvent: report}
	stop := w.listen(ctx, name)
	defer stop()
	w.listener.catchUp(ctx) // before the first look, so that no later message is missing
	var err error
	if w.last, err = s.inspect(ctx, name, fewConnections); err != nil {
		return unlessEnded(ctx, err)
	}
	for _, e := range changes(&Details{}, &w.last) {
		if e.What == Acquired {
			e.What = Held
		}
		w.report(e)
	}
	ticker := time.NewTicker(often)
	defer ticker.Stop()
	for {
		select {
		case <-limited.Done():
			return nil
		case e := <-w.heard:
			w.report(e)
		case <-ticker.C:
		}
		for again := true; again; {
			again = w.look(limited)
		}
	}
}

// listen starts the listener for the lock.
func (w *watch) listen(ctx context.Context, name string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	hear := func(e Event) {
		select {
		case w.heard <- e:
		case <-ctx.Done():
		}
	}
	master := func() (*topology.Node, error) { return w.servers.Master(name) }
	w.listener = w.servers.newListener(master, w.servers.subscription(name), func(m rueidis.PubSubMessage) {
		if LockOfChannel(m.Channel) == name || m.Channel == counter.SemaphoreChannel(name) || m.Channel == counter.LatchChannel(name) {
			hear(Event{What: Message, Text: m.Channel + " " + m.Message})
		}
	})
	w.listener.onChange = func(err error) {
		if err != nil {
			hear(Event{What: Unsubscribed, Text: err.Error()})
		} else {
			hear(Event{What: Subscribed})
		}
	}
	var running sync.WaitGroup
	running.Go(func() { w.listener.run(ctx) })
	return func() { cancel(); running.Wait() }
}

// look reports what has changed since the last look. It returns true if a message came meanwhile:
// that can be about a later change.
func (w *watch) look(ctx context.Context) (again bool) {
	now, err := w.servers.inspect(ctx, w.last.Name, fewConnections)
	if ctx.Err() != nil {
		return false
	}
	switch {
	case err != nil && !w.silent:
		w.report(Event{What: Failed, Text: err.Error()})
	case err == nil && w.silent:
		w.report(Event{What: Answered})
	}
	if w.silent = err != nil; w.silent {
		return false
	}
	changed := changes(&w.last, &now)
	if len(changed) > 0 {
		w.listener.catchUp(ctx) // messages have a connection of their own, which can be the slower one
	}
	heard := len(w.heard)
	for range heard {
		w.report(<-w.heard)
	}
	for _, e := range changed {
		w.report(e)
	}
	w.last = now
	return heard > 0
}

func (w *watch) report(e Event) {
	e.At = time.Now()
	w.onEvent(e)
}

// unlessEnded leaves out an error that the end of the watch has caused.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the end of a watch is no fault
	}
	return err
}

// changes are what happened between two looks at a lock.
func changes(before, now *Details) (events []Event) {
	add := func(what What, owner string, count int, client *Client) {
		events = append(events, Event{What: what, Owner: owner, Count: count, TTL: now.TTL, Client: client})
	}
	handed := handOver(before, now)
	for _, h := range before.Holders {
		if !now.holds(h) && handed == Acquired {
			add(Released, h.Owner, 0, h.Client)
		}
	}
	for _, h := range now.Holders {
		i := slices.IndexFunc(before.Holders, func(old Holder) bool { return old.Owner == h.Owner && old.Writer == h.Writer })
		switch {
		case i < 0:
			add(handed, h.Owner, h.Count, h.Client)
			events[len(events)-1].Note = h.Note
		case before.Holders[i].Count != h.Count:
			add(Entered, h.Owner, h.Count, h.Client)
		case now.TTL > before.TTL && before.TTL != NoTTL:
			add(Renewed, h.Owner, h.Count, h.Client)
		}
	}
	waits := func(d *Details, w Waiter) bool {
		return slices.ContainsFunc(d.Queue, func(other Waiter) bool { return other.Owner == w.Owner })
	}
	for _, w := range before.Queue {
		if !waits(now, w) {
			add(Left, w.Owner, 0, w.Client)
		}
	}
	for _, w := range now.Queue {
		if !waits(before, w) {
			add(Queued, w.Owner, 0, w.Client)
		}
	}
	return append(events, counterChanges(before, now)...)
}

// handOver says how a new holder has got the lock. It was never free in between, unless that is
// Acquired. A ticket has the id of the client that has made it.
func handOver(before, now *Details) What {
	if len(before.Holders) != 1 || len(now.Holders) != 1 {
		return Acquired
	}
	switch from, to := before.Holders[0], now.Holders[0]; {
	case ownership.Resumes(threadOf(to.Owner), threadOf(from.Owner)):
		return Resumed
	case to.Ticket && !from.Ticket && ClientID(to.Owner) == ClientID(from.Owner):
		return Detached
	default:
		return Acquired
	}
}

// holds says whether an owner holds the lock in the same way.
func (d *Details) holds(h Holder) bool {
	return slices.ContainsFunc(d.Holders, func(other Holder) bool { return other.Owner == h.Owner && other.Writer == h.Writer })
}
