package wait

import (
	"context"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/lua"
)

// longestTrip bounds how long the line waits for a client that was called. A stall makes a round
// trip very long, and says nothing about the distance.
const longestTrip = 10 * waitlist.Grace

// A waiter that polls takes a place after pollsAsGuest, unless its pauses exceed longestPoll.
// The place holds back other Go pollers, but not Java's, which then find the lock free more often.
// So pollsAsGuest is longer than the usual wait for a busy lock: a place is for a starving poller.
const (
	pollsAsGuest = 300 * time.Millisecond
	longestPoll  = time.Second
)

// Line says how a waiter stands in the line in Redis. With the zero value it does not.
type List struct {
	Want    lua.LineWant
	Kind    string // names the entry, together with the client and the number of permits
	Variant string // see lua.LineKey
	NoTotal bool   // the semaphore has no total, so there may never be enough permits for a waiter
}

// place is that of a queue in the line. Messages change it on the goroutine that reads them, which
// must not wait for the session's mutex. So it has one of its own.
type place struct {
	id      string
	changed chan struct{}          // capacity one: the first waiter must look at AskAt again
	news    *topology.Subscription // of the line's channel; guarded by the session's mutex, as the next
	leave   *lua.LineTerms         // nil unless it may have an entry

	mu sync.Mutex
	waitlist.Place
}

// change applies an event. The first waiter is woken only if it must ask earlier, or is held back.
func (p *place) change(event func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, held := p.AttemptAt(), p.HeldBack()
	event()
	if p.AttemptAt() < before || p.HeldBack() != held {
		session.Notify(p.changed)
	}
}

func (p *place) plan() (askAt clock.Instant, heldBack bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.AttemptAt(), p.HeldBack()
}

// entryKey names an entry in a line. The readers of a client share one, and have a queue each.
type entryKey struct{ key, variant, id string }

// entry is what the queues that may have one entry know of it.
type entry struct {
	queues int
	number int64 // by which a further reader finds it in a long line; 0 once one has left
}

// lineTerms are those that do not change while a call waits.
func (w *Waiter[C]) lineTerms() lua.LineTerms {
	s, l := w.session, &w.params.List
	t := lua.LineTerms{
		Key: w.params.Key.Name, Variant: l.Variant, Client: s.ID,
		Kind: l.Kind, Want: l.Want, Bare: l.NoTotal, Life: 2 * s.Config.FallbackPoll,
	}
	if w.params.Spin == nil {
		t.Publish = s.Servers.PublishCommands(w.params.Key.Name)
	}
	return t
}

// InLineLocked is called for an attempt that is about to be sent, and is no re-entry. It returns
// the terms for lua.InLine, all but the channel. A single attempt ignores the line, and gets the
// zero value.
func (w *Waiter[C]) ListParamsLocked(now clock.Instant) (t lua.LineTerms) {
	if w.params.List.Want == 0 || w.params.Wait == 0 && w.params.Within == 0 {
		return t
	}
	t = w.lineTerms()
	t.Guest, t.Last = w.queue == nil || w.queue.first != w, now >= w.lastAtLocked()
	t.Age, t.Trip = now.Sub(w.began), w.queues.trip
	if w.params.Spin != nil {
		w.asPollerLocked(now, &t)
	}
	w.inLine, w.askedLast = !t.Guest, t.Last
	if w.inLine {
		w.askPlaceLocked(now, &t)
	}
	shared := w.queues.turns.Attempt(w.params.Key.Name, now, &t)
	if t.Guest || w.params.Spin != nil {
		return t
	}
	if t.Blind && !t.Counts && !shared {
		// It will probably listen for its own pause only. A lingering subscription would bring the
		// client a message for each of its releases.
		w.params.NoLinger = true
	}
	// If it will probably wait, a lingering subscription is joined first. Otherwise the waiter
	// could not tell whether it has missed a message, and would have to ask twice.
	if shared && w.queue.sub == nil && w.session.Servers.Subscribed(w.Call.Channel()) > 0 {
		w.joinChannelsLocked()
	}
	return t
}

// asPollerLocked completes the terms of one that can't be called. Its place keeps the lock free
// until its next poll, so it takes one only when its whole process has had no turn for a while. Its
// next pause can be twice the last.
func (w *Waiter[C]) asPollerLocked(now clock.Instant, t *lua.LineTerms) {
	starved := min(t.Age, w.queues.turns.SinceLast(t.Key, now))
	t.Guest = t.Guest || !w.hasEntryLocked() && (starved < pollsAsGuest || w.polled > longestPoll)
	t.Trip += 2 * w.polled
}

// hasEntryLocked says whether the waiter is the first of a queue that may have an entry. As a guest
// it would wait behind that.
func (w *Waiter[C]) hasEntryLocked() bool {
	q := w.queue
	return q != nil && q.first == w && q.place != nil && q.place.leave != nil
}

// giveUpPlace is for a poller whose next pause is too long for the line.
func (w *Waiter[C]) giveUpPlace() {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if w.hasEntryLocked() {
		w.queues.leaveLineLocked(w.queue.place)
	}
}

// askPlaceLocked adds what the client knows of its entry to the terms.
func (w *Waiter[C]) askPlaceLocked(now clock.Instant, t *lua.LineTerms) {
	if p := w.queue.place; p != nil {
		p.change(func() { p.Attempt(now, t) })
	} else if t.Want == lua.WantToRead && len(w.queues.entries) > 0 {
		t.Number = w.queues.entries[entryKey{t.Key, t.Variant, t.ID()}].number
	}
}

// placeLocked returns the place of the waiter's queue, which it makes at the first call.
func (w *Waiter[C]) placeLocked() *place {
	if w.queue.place == nil {
		t := w.lineTerms()
		w.queue.place = &place{id: t.ID(), changed: make(chan struct{}, 1), Place: waitlist.NewPlace(t.Want)}
	}
	return w.queue.place
}

// noteAnswer follows an attempt that was Busy or Failed. A failed attempt can have entered the line
// too, unless it was not sent.
func (w *Waiter[C]) noteAnswer(o Outcome) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	now, qs, inTheWay := w.session.Now(), w.queues, o.Place.Number != 0 // without a number, its own client holds
	if inTheWay && o.Place.HeldBack == 0 {
		qs.turns.Refused(w.params.Key.Name, w.params.List.Variant, now)
	}
	if !w.inLine {
		return
	}
	p := w.placeLocked()
	if inTheWay || (o.Result != Busy && !conn.NotSent(o.Err)) {
		w.noteEntryLocked(p, o.Place.Number)
	}
	if o.Result != Busy {
		return
	}
	qs.noteTripLocked(now.Sub(o.Sent))
	p.change(func() { p.Refused(now, qs.trip, o.ttlLeft(now), o.Place) })
	w.setHeldBackLocked(o.Place.HeldBack > 0)
}

// noteEntryLocked remembers that the queue may have an entry. Its number is 0 if that is not known.
func (w *Waiter[C]) noteEntryLocked(p *place, number int64) {
	key := entryKey{w.params.Key.Name, w.params.List.Variant, p.id}
	e := w.queues.entries[key]
	if p.leave == nil {
		t := w.lineTerms()
		p.leave = &t
		e.queues++
	}
	p.leave.Number, e.number = number, number
	w.queues.entries[key] = e
}

// noteTripLocked lets the round trip grow slowly: one slow answer says little about the distance.
func (qs *Queues[C]) noteTripLocked(trip time.Duration) {
	if qs.trip > 0 {
		trip = min(trip, 2*qs.trip)
	}
	qs.trip = min(trip, longestTrip)
}

// GrantedLocked is called when the server has granted an attempt, which also ends the entry.
func (w *Waiter[C]) LeaveListLocked() {
	w.shareLastLookLocked()
	if q := w.queue; w.inLine && q != nil && q.place != nil {
		q.place.change(q.place.Granted)
		q.heldBack = false
		w.queues.forgetEntryLocked(q.place)
	}
}

// forgetEntryLocked returns how to leave the line, if this was the last queue with that entry.
func (qs *Queues[C]) forgetEntryLocked(p *place) (leave *lua.LineTerms) {
	if leave, p.leave = p.leave, nil; leave == nil {
		return nil
	}
	key := entryKey{leave.Key, leave.Variant, p.id}
	if left := qs.entries[key].queues - 1; left > 0 {
		qs.entries[key] = entry{queues: left}
		return nil
	}
	delete(qs.entries, key)
	return leave
}

// leaveLineLocked is for a queue that needs its entry no more. It tries once: an entry that stays
// costs the others a grace period.
func (qs *Queues[C]) leaveLineLocked(p *place) {
	if leave := qs.forgetEntryLocked(p); leave != nil {
		qs.session.AfterCallLocked(session.CancelGrace+4*qs.trip, func(limit context.Context) {
			_, _ = session.Call(limit, qs.session, lua.LineLeave(leave))
		})
	}
}

// Release is the end of a client's turn, which Redis has confirmed.
type Release struct {
	Side      waitlist.Side // that had the turn
	Length    time.Duration // of the turn
	Sent      clock.Instant // when the release was sent
	Listeners int           // how many other clients got its message
}

// EndTurnLocked makes the next attempt for a name go to the end of the line.
func (qs *Queues[C]) EndTurnLocked(name string, now clock.Instant, r Release) {
	qs.noteTripLocked(now.Sub(r.Sent))
	qs.turns.End(name, r.Side, now, r.Length, r.Listeners)
}

// OthersWaitLocked says whether another process has wanted a lock lately.
func (qs *Queues[C]) OthersWaitLocked(name string) bool {
	return qs.turns.Shared(name, qs.session.Now())
}

// readers returns what takes the messages of the two channels.
func (w *Waiter[C]) readers(p *place) (releases, news func(string)) {
	now, counting := w.session.Now, "2" // see countOthers in the script
	if w.params.List.Want < lua.WantToRead {
		counting = "0"
	}
	return func(message string) {
			if message != counting {
				p.change(func() { p.Released(now()) })
			}
		}, func(message string) {
			if told, ok := lua.ReadLineNews(message, p.id); ok {
				p.change(func() { p.Received(now(), told) })
			}
		}
}

// awaitCall sleeps until the line or the time says that the first waiter must ask.
func (w *Waiter[C]) awaitCall(until clock.Instant, sub *topology.Subscription) error {
	timer := time.NewTimer(until.Sub(w.session.Now()))
	defer timer.Stop()
	for {
		p, askAt := w.plan()
		left := min(askAt, until).Sub(w.session.Now())
		if left <= 0 {
			if askAt == 0 {
				w.Call.Report(event.Woken)
			}
			return w.Err()
		}
		timer.Reset(left)
		SignalSleep(w.caller)
		select {
		case <-timer.C:
			continue
		case <-p.changed:
			continue
		case <-p.news.Wake(): // the server may have refused the channel
			continue
		case <-sub.Wake():
			w.Call.Report(event.Woken)
		case <-w.awake:
		case <-w.ctx.Done():
		case <-w.shutNow():
		}
		return w.Err()
	}
}

// plan says when the first waiter must ask.
func (w *Waiter[C]) plan() (p *place, askAt clock.Instant) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	p = w.placeLocked()
	if p.news.Err() != nil {
		p.change(func() { p.Unsubscribed(w.session.Now()) })
	}
	askAt, heldBack := p.plan()
	w.setHeldBackLocked(heldBack)
	if heldBack && !w.askedLast {
		askAt = min(askAt, w.lastAtLocked())
	}
	return p, askAt
}

// A call must not fail only because its client leaves a free lock to those outside the line. So
// shortly before its end it makes a last attempt, which passes them. On a bare counter it
// passes everybody, so there those behind the first waiter make one too.

// setTimes notes when the call has begun, and when it must have ended, less a margin for a slow
// answer.
func (w *Waiter[C]) setTimes() {
	w.end = clock.Never
	if w.params.List.Want == 0 {
		return
	}
	w.began = w.session.Now()
	left := clock.Forever
	if deadline, limited := w.ctx.Deadline(); limited {
		left = time.Until(deadline)
	}
	if w.params.Within > 0 {
		left = min(left, w.params.Within)
	}
	if left < clock.Forever/2 {
		w.end = w.began.Add(left - min(left/4, session.CancelGrace))
	}
}

func (w *Waiter[C]) lastAtLocked() clock.Instant { return w.end.Add(-2 * w.queues.trip) }

func (w *Waiter[C]) hurriesLocked() bool {
	return w.params.List.NoTotal && w.queue.heldBack && !w.askedLast && w.session.Now() >= w.lastAtLocked()
}

func (w *Waiter[C]) setHeldBackLocked(heldBack bool) {
	q := w.queue
	begins := w.params.List.NoTotal && heldBack && !q.heldBack
	if q.heldBack = heldBack; !begins {
		return
	}
	now := w.session.Now()
	for other := w.behind; other != nil; other = other.behind {
		if !other.askedLast && now >= other.lastAtLocked() {
			other.wakeLocked()
		}
	}
}

// awaitWake sleeps behind the first waiter, until it is woken or it is time for a last attempt.
func (w *Waiter[C]) awaitWake() error {
	if w.params.List.NoTotal && w.end != clock.Never {
		w.session.Mu.Lock()
		left := w.lastAtLocked().Sub(w.session.Now())
		w.session.Mu.Unlock()
		if left > 0 {
			return w.Sleep(left)
		}
	}
	_, err := w.await(nil, nil, w.awake)
	return err
}
