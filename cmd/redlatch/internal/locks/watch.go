package locks

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

// Event is a change of a lock.
type Event struct {
	At     time.Time `json:"at"`
	What   What      `json:"event"`
	Owner  string    `json:"owner,omitempty"`
	Count  int       `json:"count,omitempty"` // holds of the owner
	TTL    Millis    `json:"ttlMs,omitempty"`
	Client *Client   `json:"client,omitempty"`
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
	Queued   What = "queued" // a waiter joined the queue of a fair lock
	Left     What = "left"   // a waiter left it
	Message  What = "message"
	Failed   What = "failed"   // the server does not say the state any more; Text says why
	Answered What = "answered" // it does so again
)

// watch is what Watch has seen.
type watch struct {
	servers  *Servers
	report   func(Event)
	last     Details
	silent   bool      // the server does not say the state
	listener *listener // nil while there are no messages; looks alone show the rest
	refused  bool      // the server forbids the subscription, so there is no other try
}

// Watch reports the changes of a lock until limited ends, which is a child of ctx. Only ctx ends
// the first look: no report would read as a free lock. Watch looks at the lock so often, and after
// each message. The message of a release comes before the release. If the server fails, Watch goes
// on, unless that is so at the first look.
func (s *Servers) Watch(ctx, limited context.Context, name string, often time.Duration, report func(Event)) error {
	w := watch{servers: s, report: report}
	defer w.stopListening()
	listenErr := w.listen(ctx, name) // before the first look, so that no later message is missing
	var err error
	if w.last, err = s.inspect(ctx, name, fewConnections); err != nil {
		return unlessEnded(ctx, err)
	}
	for _, e := range changes(&Details{}, &w.last) {
		if e.What == Acquired {
			e.What = Held
		}
		report(e)
	}
	w.listenerFailed(ctx, listenErr)
	ticker := time.NewTicker(often)
	defer ticker.Stop()
	for w.await(limited, ticker.C) {
		for again := true; again; {
			again = w.look(limited)
		}
		if w.listener == nil && !w.refused && !w.silent {
			w.listenerFailed(limited, w.listen(limited, name))
		}
	}
	return nil
}

// await waits for a reason to look at the lock. It returns false when ctx has ended.
func (w *watch) await(ctx context.Context, tick <-chan time.Time) bool {
	var messages <-chan rueidis.PubSubMessage
	var closed <-chan error
	if w.listener != nil {
		messages, closed = w.listener.messages, w.listener.closed
	}
	select {
	case <-ctx.Done():
	case <-tick:
	case m := <-messages:
		w.reportMessage(m)
	case err := <-closed:
		w.listenerFailed(ctx, cmp.Or(err, rueidis.ErrClosing))
	}
	return ctx.Err() == nil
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
		w.report(Event{At: time.Now(), What: Failed, Text: err.Error()})
	case err == nil && w.silent:
		w.report(Event{At: time.Now(), What: Answered})
	}
	if w.silent = err != nil; w.silent {
		return false
	}
	if w.listener != nil { // messages have a connection of their own, which can be the slower one
		w.listenerFailed(ctx, w.listener.catchUp(ctx, func(m rueidis.PubSubMessage) {
			w.reportMessage(m)
			again = true
		}))
	}
	for _, e := range changes(&w.last, &now) {
		w.report(e)
	}
	w.last = now
	return again
}

func (w *watch) reportMessage(m rueidis.PubSubMessage) {
	w.report(Event{At: time.Now(), What: Message, Text: m.Channel + " " + m.Message})
}

// listen subscribes to the messages about the lock.
func (w *watch) listen(ctx context.Context, name string) error {
	n, err := w.servers.master(name)
	if err != nil {
		return err
	}
	aboutLock := func(channel string) bool { return lockOfChannel(channel) == name }
	if w.listener, err = w.servers.newListener(ctx, n, w.servers.subscription(name), aboutLock); err != nil {
		return err
	}
	return w.listener.catchUp(ctx, w.reportMessage)
}

// listenerFailed gives the listener up and reports why, unless err is nil.
func (w *watch) listenerFailed(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	w.stopListening()
	w.refused = reply.Of(err).Is()
	w.report(Event{At: time.Now(), What: Message, Text: "there are no more messages: " + err.Error()})
}

func (w *watch) stopListening() {
	if w.listener != nil {
		w.listener.close()
		w.listener = nil
	}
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
		events = append(events, Event{At: time.Now(), What: what, Owner: owner, Count: count, TTL: now.TTL, Client: client})
	}
	for _, h := range before.Holders {
		if !now.holds(h) {
			add(Released, h.Owner, 0, h.Client)
		}
	}
	for _, h := range now.Holders {
		i := slices.IndexFunc(before.Holders, func(old Holder) bool { return old.Owner == h.Owner && old.Writer == h.Writer })
		switch {
		case i < 0:
			add(Acquired, h.Owner, h.Count, h.Client)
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
	return events
}

// holds says whether an owner holds the lock in the same way.
func (d *Details) holds(h Holder) bool {
	return slices.ContainsFunc(d.Holders, func(other Holder) bool { return other.Owner == h.Owner && other.Writer == h.Writer })
}
