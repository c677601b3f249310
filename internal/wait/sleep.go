package wait

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/lua"
)

// sentElsewherePause prevents joining in a loop on a server that redirects.
const sentElsewherePause = 50 * time.Millisecond

// sleep returns when another attempt may succeed: after the last one a message came, or may have
// been lost, or the TTL is over.
func (w *Waiter[C]) sleep(last Outcome) error {
	lines := w.params.List.Want != 0
	switch mayAsk, _, _ := w.position(); {
	case mayAsk && w.params.Spin != nil:
		return w.backOff(last.Place.HeldBack)
	case !mayAsk, lines && !w.inLine:
		return nil // messages are for the first waiter
	}
	w.planLastLook()
	if sub := w.subscription(); sub != nil && sub.SentElsewhere() {
		// A wake-up does not end this pause, but the one below.
		if _, err := w.await(time.After(sentElsewherePause), nil, nil); err != nil {
			return err
		}
	}
	until := w.nextPoll(last)
	if served, err := w.awaitOffer(until); served || err != nil {
		return err
	}
	sub, joined := w.listen()
	if err := sub.Err(); err != nil {
		return err
	}
	if joined && sub.Confirmed() && w.missed(sub, last) {
		return nil
	}
	return w.awaitMessage(until, sub)
}

// awaitMessage is the sleep of a waiter that has subscribed.
func (w *Waiter[C]) awaitMessage(until clock.Instant, sub *topology.Subscription) error {
	if !sub.Confirmed() || w.behindLeftover() { // no message says that a leftover was not in the way
		until = min(until, w.nextPollUnheard())
	}
	if w.params.List.Want != 0 {
		return w.awaitCall(until, sub)
	}
	return w.pause(until.Sub(w.session.Now()), sub.Wake())
}

// nextPoll is when the waiter asks without any message.
func (w *Waiter[C]) nextPoll(last Outcome) clock.Instant {
	now := w.session.Now()
	if w.params.List.Want != 0 { // its place knows the TTL
		return now.Add(w.session.PollDelay(-time.Millisecond))
	}
	delay := w.session.PollDelay(last.ttlLeft(now))
	if w.params.MaxSleep > 0 {
		delay = min(delay, w.params.MaxSleep)
	}
	return now.Add(delay)
}

// unheardPoll is the longest pause of a waiter that gets no messages, in a client with few of them.
const unheardPoll = 500 * time.Millisecond

// nextPollUnheard is when a waiter asks whose subscription is not confirmed: the server may take no
// further connection. Its last attempt comes shortly before the end of the call. With many queues
// the pauses grow, so that a client polls about a thousand times a second at most.
func (w *Waiter[C]) nextPollUnheard() clock.Instant {
	w.session.Mu.Lock()
	delay := max(unheardPoll, time.Duration(len(w.queues.byKey))*time.Millisecond)
	w.session.Mu.Unlock()
	delay -= rand.N(delay / 5)
	if end, limited := w.ctx.Deadline(); limited {
		if last := time.Until(end) - w.trip - session.CancelGrace; last > session.CancelGrace {
			delay = min(delay, last)
		}
	}
	return w.session.Now().Add(delay)
}

// missed says whether a message came before the joining, or the subscription began after the
// attempt.
func (w *Waiter[C]) missed(sub *topology.Subscription, last Outcome) bool {
	sent := w.session.WallTime(last.Sent)
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	p := w.queue.place
	return sub.HeardSince(sent) || p != nil && p.news.HeardSince(sent)
}

// awaitOwnRelease sleeps after an attempt that was Early.
func (w *Waiter[C]) awaitOwnRelease() error {
	w.session.Mu.Lock()
	left := w.queue.askAt.Sub(w.session.Now())
	w.session.Mu.Unlock()
	return w.Sleep(left)
}

// awaitOffer sleeps without listening for as long as the call expects an offer. If it returns
// false, the waiter must listen, and then ask: no offer is expected any more, it is time to ask, or
// something else has woken the waiter, such as an offer that failed.
func (w *Waiter[C]) awaitOffer(until clock.Instant) (served bool, err error) {
	for waited := false; ; waited = true {
		var over <-chan struct{}
		w.session.Mu.Lock()
		served = w.state == StateHandedOff
		if !w.woken {
			over = w.Call.ExpectsHandOffLocked()
		} else if waited {
			session.Notify(w.awake) // the pause has taken the wake-up, which must also end the listening
		}
		w.woken = false
		w.session.Mu.Unlock()
		pause := until.Sub(w.session.Now())
		if served || over == nil || pause <= 0 {
			return served, nil
		}
		if err := w.pause(pause, over); err != nil {
			return false, err
		}
	}
}

// backOff is sleep for a waiter that polls. If the line holds it back, the lock is free: that does
// not make its pauses longer, nor bring them to their end.
func (w *Waiter[C]) backOff(heldBack time.Duration) error {
	if heldBack > 0 {
		w.session.Mu.Lock()
		if !w.askedLast {
			heldBack = min(heldBack, w.lastAtLocked().Sub(w.session.Now()))
		}
		w.session.Mu.Unlock()
		return w.Sleep(min(heldBack, waitlist.Grace)) // no message says that the first one has come
	}
	if w.spin == nil {
		w.spin = w.params.Spin()
	}
	pause := w.spin.NextBackOff()
	if pause == backoff.Stop {
		return fmt.Errorf("%w: the spin lock's back-off has come to its end", fault.ErrNotAcquired)
	}
	w.polled = pause / time.Duration(w.pollsFor())
	if w.polled > longestPoll {
		w.giveUpPlace()
	}
	return w.Sleep(w.polled)
}

// mostPollers bounds for how many waiters the first one polls.
const mostPollers = 8

// pollsFor is how many times as often the first waiter polls. Each thread of a JVM polls by itself,
// and a lock that is free only for moments goes to those who ask most often.
func (w *Waiter[C]) pollsFor() (waiters int) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if !w.queues.OthersWaitLocked(w.params.Key.Name) {
		return 1
	}
	for other := w; other != nil && waiters < mostPollers; other = other.behind {
		waiters++
	}
	return waiters
}

// Pause waits for a time, or until the waiter is woken. It returns the error if the call must end.
func (w *Waiter[C]) Sleep(d time.Duration) error { return w.pause(d, nil) }

// pause is Pause, which a message also ends.
func (w *Waiter[C]) pause(d time.Duration, message <-chan struct{}) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	_, err := w.await(timer.C, message, w.awake)
	return err
}

// await waits for one of the channels, and returns the error if the call must end.
func (w *Waiter[C]) await(timer <-chan time.Time, message, awake <-chan struct{}) (heard bool, err error) {
	SignalSleep(w.caller)
	select {
	case <-timer:
	case <-message:
		heard = true
		w.Call.Report(event.Woken)
	case <-awake:
	case <-w.ctx.Done():
	case <-w.shutNow():
	}
	return heard, w.Err()
}

// shutNow is closed when the waiter must look whether the end of the client ends it. Its standing
// counts when the session begins to drain.
func (w *Waiter[C]) shutNow() <-chan struct{} {
	if w.session.Rejects(session.ClassNewCall) {
		return w.shut()
	}
	return w.session.Rejecting(session.ClassNewCall)
}

// listen returns the queue's subscription, and whether it was joined by this call. Only the first
// waiter may call it. It joins again when the slot has moved, and when the server refused the
// channel to an earlier waiter, since that may have been repaired.
func (w *Waiter[C]) listen() (current *topology.Subscription, joined bool) {
	sub := w.subscription()
	if sub != nil && !sub.Stale() && (sub.Err() == nil || sub == w.heard) {
		w.heard = sub
		return sub, false
	}
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	if sub != nil {
		w.queues.leaveChannelsLocked(w.queue, false)
	}
	w.joinChannelsLocked()
	return w.heard, true
}

// joinChannelsLocked does not wait for the network. The channel of the line is joined first and
// left last: who listens for releases only is taken for one of the others. Nothing depends on its
// being confirmed. A waiter that misses its messages asks after a silence.
func (w *Waiter[C]) joinChannelsLocked() {
	var releases, news func(string)
	if l := &w.params.List; l.Want != 0 {
		p := w.placeLocked()
		releases, news = w.readers(p)
		p.news = w.session.Servers.JoinReading(lua.LineKey(w.params.Key.Name, l.Variant), news)
	}
	w.heard = w.session.Servers.JoinReading(w.Call.Channel(), releases)
	w.queue.sub = w.heard
}

func (qs *Queues[C]) leaveChannelsLocked(q *queue[C], atOnce bool) {
	leave := (*topology.Subscription).Leave
	if atOnce {
		leave = (*topology.Subscription).LeaveNow
	}
	leave(q.sub)
	if q.place != nil {
		leave(q.place.news)
	}
}

func (w *Waiter[C]) subscription() *topology.Subscription {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	return w.queue.sub
}
