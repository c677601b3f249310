package pubsub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/chans"
	"github.com/redlatch/redlatch/internal/clip"
	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// batchSize limits the commands of one pipeline. It is large enough to make the round trip
	// cheap, and small enough that a late Join waits only a few milliseconds.
	batchSize = 1000
	// replyTimeout bounds a batch of SUBSCRIBEs, and a ping. After it the connection counts as
	// lost.
	replyTimeout = 10 * time.Second
	// unsubscribeTimeout bounds a batch of UNSUBSCRIBEs. It must stay well below 5 s, see
	// link.unsubscribeBatch.
	unsubscribeTimeout = 2 * time.Second
	// closeGrace is how long Close waits for calls into rueidis that no context ends.
	closeGrace = time.Second
	// maxSlack is how much longer than configured a subscription may linger.
	maxSlack = 100 * time.Millisecond
	// steady is how long a connection or subscription must last before the pauses start again with
	// the shortest one.
	steady = 2 * time.Second
	// forbiddenEvery is the interval between the warnings about channels that the ACL refuses.
	forbiddenEvery = 10 * time.Minute
)

// link is one connection to one server. It makes the server's subscriptions follow the Hub's table.
// The goroutine run owns the connection and alone sends commands. rueidis's reading goroutine calls
// the hooks in state.go. Both use Hub.mu.
type link struct {
	hub     *Hub
	dialer  func(context.Context) (rueidis.DedicatedClient, func(), error) // Options.Connect
	log     *slog.Logger
	changed func(lost error, after time.Duration)
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	work    chan struct{} // capacity one: there may be something to do
	sharded bool

	// Guarded by hub.mu. A channel is in at most one list, and in none while its command is on its
	// way.
	current       *conn     // nil while there is none
	connects      uint64    // connections so far
	confirmed     int       // channels in state subscribed
	toSubscribe   list      // absent channels with members
	toUnsubscribe list      // subscribed channels without members
	deferred      list      // either of these, until retryAt
	lingering     list      // subscribed channels without members, by the end of their linger time
	wakeAt        time.Time // when run wakes by itself; zero while it runs or sleeps without limit

	// Only for run.
	lostAt       time.Time // when a loss was reported; zero while there is a connection, or nobody needs one
	forbiddenAt  time.Time // when a refusal by the ACL was last logged as a warning
	connectPacer pacer     // between attempts to connect
	connectAt    time.Time // the next one
	retryPacer   pacer     // between attempts for the deferred channels
	retryAt      time.Time // the next one; zero while nothing is deferred
	retried      time.Time // the last one
}

func newLink(h *Hub, o Options) *link {
	l := &link{
		hub:          h,
		dialer:       o.Connect,
		log:          cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		changed:      o.Changed,
		work:         make(chan struct{}, 1),
		sharded:      o.Sharded,
		connectPacer: newPacer(o.Retry),
		retryPacer:   newPacer(o.Retry),
	}
	if l.changed == nil {
		l.changed = func(error, time.Duration) {}
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// notify makes run look at the table. It never blocks.
func (l *link) notify() { chans.Notify(l.work) }

// run owns the connection. It ends with Close.
func (l *link) run() {
	for l.awaitWork() {
		c, err := l.connect()
		if err != nil {
			l.failed("cannot open the connection for lock messages", err, true)
			continue
		}
		if !l.lostAt.IsZero() {
			l.log.Info("restored the connection for lock messages")
			l.changed(nil, time.Since(l.lostAt))
			l.lostAt = time.Time{}
		}
		l.use(c)
	}
}

// use serves the table with c until the connection or the Hub ends, and closes c.
func (l *link) use(c *conn) {
	if !l.setCurrent(c) {
		l.closeConn(c)
		return
	}
	since := time.Now()
	err := l.serve(c)
	wanted := l.disconnected()
	l.closeConn(c)
	if l.ctx.Err() != nil {
		return
	}
	if time.Since(since) >= steady {
		l.connectPacer.Reset()
	}
	l.retryAt = time.Time{}
	l.failed("lost the connection for lock messages", err, wanted > 0, slog.Int("channels", wanted))
}

// failed sets the pause before the next attempt to connect. The first failure while somebody needs
// the connection is reported.
func (l *link) failed(msg string, err error, needed bool, attrs ...slog.Attr) {
	if l.ctx.Err() != nil {
		return
	}
	pause := l.connectPacer.next()
	l.connectAt = time.Now().Add(pause)
	level := slog.LevelDebug
	if needed && l.lostAt.IsZero() {
		level = slog.LevelWarn
		l.lostAt = time.Now()
		l.changed(err, 0)
	}
	attrs = append(attrs, slog.Any("error", err), slog.String("retry_after", pause.Round(time.Millisecond).String()))
	l.log.LogAttrs(l.ctx, level, msg, attrs...)
}

// awaitWork sleeps, without a connection, until there is a channel to subscribe and the pause is
// over. It is false after Close. While nobody waits for a lock, it sends nothing to the server.
func (l *link) awaitWork() bool {
	for l.ctx.Err() == nil {
		if l.idle() {
			l.lostAt = time.Time{}
			select {
			case <-l.work:
			case <-l.ctx.Done():
			}
			continue
		}
		pause := time.Until(l.connectAt)
		if pause <= 0 {
			return true
		}
		sleep(l.ctx.Done(), pause) // and then look again whether anybody still waits
	}
	return false
}

// idle says whether no channel needs a SUBSCRIBE.
func (l *link) idle() bool {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	return l.toSubscribe.size == 0
}

// serve sends what the table needs until the Hub closes or the connection fails, and returns the
// failure. Batches of SUBSCRIBE and UNSUBSCRIBE alternate, so that many of one kind don't delay the
// other.
func (l *link) serve(c *conn) error {
	timer := time.NewTimer(0)
	timer.Stop()
	for l.ctx.Err() == nil {
		now := time.Now()
		l.planRetry(now)
		batch, unsubscribe, wakeAt := l.plan(now)
		if len(batch) > 0 {
			if err := l.subscribeBatch(c, batch); err != nil {
				return err
			}
		}
		if unsubscribe {
			if err := l.unsubscribeBatch(c); err != nil {
				return err
			}
		}
		if len(batch) > 0 || unsubscribe {
			continue
		}
		if err := l.awaitChange(c, timer, wakeAt); err != nil {
			return err
		}
	}
	return nil
}

// plan returns the next channels to subscribe, and says whether there are any to unsubscribe. If
// there is nothing to do, wakeAt is when to look again; zero means no limit.
func (l *link) plan(now time.Time) (batch []*channel, unsubscribe bool, wakeAt time.Time) {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	if !l.retryAt.IsZero() && !now.Before(l.retryAt) {
		l.requeueLocked()
		l.retryAt, l.retried = time.Time{}, now
	}
	l.expireLocked(now)
	batch, unsubscribe = l.toSubscribe.pop(batchSize), l.toUnsubscribe.size > 0
	for _, ch := range batch {
		l.setStateLocked(ch, subscribing)
	}
	l.wakeAt = time.Time{}
	if len(batch) == 0 && !unsubscribe {
		// Set while the mutex is still held, so that the next Leave sees it.
		l.wakeAt = l.nextLocked()
	}
	return batch, unsubscribe, l.wakeAt
}

// planRetry sets the time for the deferred channels, if there are any and it is not set. Deferring
// a channel also notifies run, so none is forgotten.
func (l *link) planRetry(now time.Time) {
	l.hub.mu.Lock()
	none := l.deferred.size == 0
	l.hub.mu.Unlock()
	switch {
	case none:
		l.retryAt = time.Time{}
	case l.retryAt.IsZero():
		if now.Sub(l.retried) >= steady {
			l.retryPacer.Reset()
		}
		l.retryAt = now.Add(l.retryPacer.next())
	}
}

// nextLocked is when the next retry or the next end of a linger time is due.
func (l *link) nextLocked() time.Time {
	next := l.retryAt
	if ch := l.lingering.first; ch != nil {
		if ends := ch.ends.Add(l.slack()); next.IsZero() || ends.Before(next) {
			next = ends
		}
	}
	return next
}

// awaitChange waits until there may be something to do. If the connection ended, it returns why.
func (l *link) awaitChange(c *conn, timer *time.Timer, wakeAt time.Time) error {
	var due <-chan time.Time
	if !wakeAt.IsZero() {
		timer.Reset(time.Until(wakeAt))
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-l.work:
	case <-due:
	case err := <-c.closed:
		return closedBecause(err)
	case <-l.ctx.Done():
	}
	return nil
}

// subscribeBatch returns an error only if the connection failed.
func (l *link) subscribeBatch(c *conn, batch []*channel) error {
	return l.send(c, batch, replyTimeout, c.subscribe, l.subscribeRepliedLocked, "the server refused a channel")
}

// unsubscribeBatch unsubscribes the next channels, if the server has no problems.
//
// rueidis 1.0.79 sends a PING after every UNSUBSCRIBE and takes the PONG for the reply. If a server
// returns an error where rueidis does not expect one, rueidis panics on a goroutine of its own,
// where nobody can recover. Two such errors are ordinary. BUSY: somebody's script has run for
// longer than busy-reply-threshold (5 s by default), and both commands fail. MISCONF: the disk is
// full, and PING fails. So the link sends a PING first, and keeps the subscriptions while it fails;
// they do no harm. A script can also begin after that PING. Then the replies stop,
// unsubscribeTimeout ends the wait, and the connection is closed before the server begins to return
// BUSY. The disk can also become full after that PING: then package topology ends the connection.
func (l *link) unsubscribeBatch(c *conn) error {
	if healthy, err := l.checkHealth(c); err != nil || !healthy {
		return err
	}
	batch := l.takeUnsubscribes()
	if len(batch) == 0 {
		return nil
	}
	var stuck error
	apply := func(ch *channel, err error) error {
		if err = l.unsubscribeRepliedLocked(ch, err); needsNewConnection(err) {
			stuck = fmt.Errorf("the server refused to unsubscribe from %s: %w", clip.Text(ch.name), err)
			return nil
		}
		return err
	}
	if err := l.send(c, batch, unsubscribeTimeout, c.unsubscribe, apply, "the server is keeping a subscription that is no longer needed"); err != nil {
		return err
	}
	return stuck
}

// needsNewConnection says whether a refused UNSUBSCRIBE is to be made up for by closing the
// connection: a node without slots refuses it for good. A command that is not allowed would be
// refused on the next connection, too, and the server itself drops the channels of a moved slot.
func needsNewConnection(refusal error) bool {
	r := reply.FromError(refusal)
	return r.IsReply() && !r.CommandRefused() && r.Kind != reply.Moved
}

// send sends the command for each channel of the batch and applies the replies. It logs the
// refusals that apply returns, after it has released the mutex, because the logger is the caller's
// code.
func (l *link) send(c *conn, batch []*channel, timeout time.Duration, command func(string) rueidis.Completed,
	apply func(*channel, error) error, refused string,
) error {
	ctx, cancel := withTimeout(l.ctx, timeout)
	defer cancel()
	refusals, err := c.each(ctx, batch, command)
	if err != nil {
		return err
	}
	l.hub.mu.Lock()
	for i, ch := range batch {
		refusals[i] = apply(ch, refusals[i])
	}
	l.hub.mu.Unlock()
	for i, refusal := range refusals {
		if refusal != nil {
			l.log.Log(l.ctx, l.levelOf(refusal), refused, slog.String("channel", batch[i].name), slog.Any("error", refusal))
		}
	}
	return nil
}

// levelOf returns the level at which the log gets a refusal. An ACL refuses each waiter's channel,
// so such a refusal is a warning only once within forbiddenEvery.
func (l *link) levelOf(refusal error) slog.Level {
	switch kind := reply.FromError(refusal).Kind; {
	case kind == reply.Moved: // the waiter joins again where the slot is now
		return slog.LevelDebug
	case kind != reply.Forbidden:
		return slog.LevelWarn
	case time.Since(l.forbiddenAt) < forbiddenEvery:
		return slog.LevelDebug
	default:
		l.forbiddenAt = time.Now()
		return slog.LevelWarn
	}
}

// takeUnsubscribes returns the next channels to unsubscribe. From now on, a Join of one of them
// needs a new subscription.
func (l *link) takeUnsubscribes() []*channel {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	batch := l.toUnsubscribe.pop(batchSize)
	for _, ch := range batch {
		l.setStateLocked(ch, unsubscribing)
	}
	return batch
}

// checkHealth says whether it is safe to unsubscribe. If it is not, it defers all channels that are
// to be unsubscribed.
func (l *link) checkHealth(c *conn) (bool, error) {
	name, ok := l.nextUnsubscribe()
	if !ok {
		return false, nil
	}
	ctx, cancel := withTimeout(l.ctx, replyTimeout)
	defer cancel()
	refusal, err := c.ping(ctx, name)
	if err != nil || refusal == nil {
		return err == nil, err
	}
	l.log.Debug("the server is having problems; will unsubscribe later", slog.Any("error", refusal))
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	for _, ch := range l.toUnsubscribe.pop(l.toUnsubscribe.size) {
		l.deferLocked(ch)
	}
	return false, nil
}

// nextUnsubscribe returns the name of a channel that is to be unsubscribed, if there still is one.
func (l *link) nextUnsubscribe() (string, bool) {
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	if l.toUnsubscribe.first == nil {
		return "", false
	}
	return l.toUnsubscribe.first.name, true
}

// connect opens a connection. The attempt has a goroutine of its own, because it may ignore its
// context, as rueidis's Dedicate does. If it succeeds after Close, it closes the connection itself.
func (l *link) connect() (*conn, error) {
	type outcome struct {
		c   *conn
		err error
	}
	result, ended := make(chan outcome), make(chan struct{})
	go func() {
		defer close(ended)
		c, err := dial(l.ctx, l)
		select {
		case result <- outcome{c, err}:
		case <-l.ctx.Done():
			if c != nil {
				c.close()
			}
		}
	}()
	select {
	case o := <-result:
		return o.c, o.err
	case <-l.ctx.Done():
		sleep(ended, closeGrace)
		return nil, context.Cause(l.ctx)
	}
}

// closeConn closes a connection. rueidis needs up to a second for that if the server is frozen, so
// Close waits no longer than closeGrace.
func (l *link) closeConn(c *conn) {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		c.close()
	}()
	select {
	case <-closed:
	case <-l.ctx.Done():
		sleep(closed, closeGrace)
	}
}

// sleep waits for d, or until done is closed.
func sleep(done <-chan struct{}, d time.Duration) {
	select {
	case <-done:
	case <-time.After(d):
	}
}

var errNoReply = errors.New("the server did not reply in time")

// withTimeout is context.WithTimeout without a visible deadline. If a context has a deadline,
// rueidis ignores its cancellation until then, and Close would have to wait.
func withTimeout(parent context.Context, d time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(d, func() { cancel(errNoReply) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}
