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
	At      time.Time `json:"at"`
	What    What      `json:"event"`
	Owner   string    `json:"owner,omitempty"`
	Permit  string    `json:"permit,omitempty"`  // the permit's id, in place of an owner
	Value   *int64    `json:"value,omitempty"`   // of a semaphore or a latch
	Partial bool      `json:"partial,omitempty"` // Value or Count is a lower bound
	Count   int       `json:"count,omitempty"`   // holds of the owner
	TTL     Millis    `json:"ttlMs,omitempty"`
	Client  *Client   `json:"client,omitempty"`
	Note    string    `json:"note,omitempty"` // of the owner or the permit
	Text    string    `json:"text,omitempty"` // the published message, or the error
}

// What is the type of an [Event].
type What string

// The types of events.
const (
	Held     What = "held" // the holder was there when the watch began
	Acquired What = "acquired"
	Entered  What = "count"    // the owner's hold count has changed
	Released What = "released" // the hold was released or lost
	Renewed  What = "renewed"
	Detached What = "detached" // a ticket has taken over from the holder
	Resumed  What = "resumed"  // the owner or the permit has taken over from a ticket
	Queued   What = "queued"   // a waiter joined the queue of a fair lock
	Left     What = "left"     // a waiter left that queue
	Owners   What = "owners"   // the number of holders, if there are too many to list
	Queue    What = "queue"    // the length of a fair lock's queue, if it is too long to list
	Message  What = "message"
	Failed   What = "failed"   // the lock can't be read any more; Text says why
	Answered What = "answered" // the lock can be read again

	Value       What = "value"   // the free permits of a semaphore, or the count of a latch
	Total       What = "total"   // the total of an expirable semaphore
	HeldPermits What = "permits" // the number of held permits, if there are too many to list
	Waiting     What = "waiting" // how many clients wait for a semaphore or a latch
	Opened      What = "opened"  // a latch with waiters has opened
	Deleted     What = "deleted" // the integer key was deleted; for a latch, this means that it has opened

	Unsubscribed What = "unsubscribed" // the subscription has failed; Text says why
	Subscribed   What = "subscribed"   // the subscription is restored
)

// messageBuffer is how many received messages can wait until Watch reports them. When the buffer is
// full, the listener blocks.
const messageBuffer = 4096

// watch is the state of one call of Watch.
type watch struct {
	servers  *Servers
	listener *listener
	heard    chan Event // from the listener
	last     Details
	silent   bool // the last read failed
	onEvent  func(Event)
}

// Watch calls report for each change of a lock. It polls the lock, and often is the polling
// interval. It also reads the lock after each pub/sub message. For a release, the Message event
// comes before the Released event, unless the message is more than longestCatchUp late. Watch
// returns an error only if its first read fails.
//
// Watch returns when the context limited is done. limited must be derived from ctx. The first read
// uses ctx, so that a short time limit can't cancel that read and make a held lock seem free.
func (s *Servers) Watch(ctx, limited context.Context, name string, often time.Duration, report func(Event)) error {
	w := watch{servers: s, heard: make(chan Event, messageBuffer), onEvent: report}
	stop := w.listen(ctx, name)
	defer stop()
	w.listener.catchUp(ctx) // subscribe before the first read, so that no later message is missed
	var err error
	w.last, err = s.inspect(ctx, name, maxConnectionsToList)
	if err != nil {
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

// look reads the lock, and reports its changes. It returns true if a message arrived meanwhile,
// because the lock may then have changed again.
func (w *watch) look(ctx context.Context) (again bool) {
	now, err := w.servers.inspect(ctx, w.last.Name, maxConnectionsToList)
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
		w.listener.catchUp(ctx) // messages use another connection, and may lag behind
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

// unlessEnded returns err, or nil if ctx is done. Stopping a watch is not a failure.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the end of a watch is no fault
	}
	return err
}

// changes returns the events between two states of a lock.
func changes(before, now *Details) []Event {
	return slices.Concat(holderChanges(before, now), queueChanges(before, now), counterChanges(before, now))
}

// holderChanges returns the events of the holders. A list that is cut off does not show that an
// owner is absent, so the number of owners stands in for their coming and going then.
func holderChanges(before, now *Details) (events []Event) {
	add := func(what What, h Holder) {
		events = append(events, Event{What: what, Owner: h.Owner, Count: h.Count, Partial: now.Partial, TTL: now.TTL, Client: h.Client})
	}
	handed := handOver(before, now)
	for _, h := range before.Holders {
		if now.listsAll() && !now.holds(h) && handed == Acquired {
			add(Released, Holder{Owner: h.Owner, Client: h.Client})
		}
	}
	for _, h := range now.Holders {
		i := slices.IndexFunc(before.Holders, func(old Holder) bool { return old.Owner == h.Owner && old.Writer == h.Writer })
		switch {
		case i < 0 && !before.listsAll():
		case i < 0:
			add(handed, h)
			events[len(events)-1].Note = h.Note
		case before.Holders[i].Count != h.Count && !before.Partial && !now.Partial:
			add(Entered, h)
		case wasRenewed(before, now):
			add(Renewed, h)
		}
	}
	return append(events, ownerCount(before, now)...)
}

// wasRenewed reports whether the TTL has risen without a new holder, who would move the TTL too.
func wasRenewed(before, now *Details) bool {
	return now.TTL > before.TTL && before.TTL != NoTTL && now.SameHolders(&before.Lock)
}

// ownerCount returns the event for a new number of owners, if a list of them is cut off.
func ownerCount(before, now *Details) []Event {
	if before.listsAll() && now.listsAll() || before.Owners == now.Owners && before.Partial == now.Partial {
		return nil
	}
	return []Event{{What: Owners, Value: new(int64(now.Owners)), Partial: now.Partial}}
}

// queueChanges is like holderChanges, for the queue of a fair lock.
func queueChanges(before, now *Details) (events []Event) {
	whole := func(d *Details) bool { return len(d.Queue) < maxWaitersRead }
	absent := func(d *Details, w Waiter) bool {
		return whole(d) && !slices.ContainsFunc(d.Queue, func(other Waiter) bool { return other.Owner == w.Owner })
	}
	for _, w := range before.Queue {
		if absent(now, w) {
			events = append(events, Event{What: Left, Owner: w.Owner, TTL: now.TTL, Client: w.Client})
		}
	}
	for _, w := range now.Queue {
		if absent(before, w) {
			events = append(events, Event{What: Queued, Owner: w.Owner, TTL: now.TTL, Client: w.Client})
		}
	}
	if (!whole(before) || !whole(now)) && before.Queued != now.Queued {
		events = append(events, Event{What: Queue, Value: new(int64(now.Queued))})
	}
	return events
}

// handOver returns how a new holder got the lock: Resumed from a ticket, Detached into a ticket, or
// else Acquired. It recognises a Detach because a ticket keeps the id of the client that made it.
func handOver(before, now *Details) What {
	if len(before.Holders) != 1 || len(now.Holders) != 1 {
		return Acquired
	}
	switch from, to := before.Holders[0], now.Holders[0]; {
	case ownership.MayBeResumedFrom(ownership.ParseThreadID(to.Owner), ownership.ParseThreadID(from.Owner)):
		return Resumed
	case to.Ticket && !from.Ticket && ClientID(to.Owner) == ClientID(from.Owner):
		return Detached
	default:
		return Acquired
	}
}

// holds reports whether h's owner holds the lock in the same mode, read or write.
func (d *Details) holds(h Holder) bool {
	return slices.ContainsFunc(d.Holders, func(other Holder) bool { return other.Owner == h.Owner && other.Writer == h.Writer })
}
