package conn

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// minLoggedHandshakeDelay is how late a TLS handshake must be to be logged as slow. With the
	// default timeouts, a client replaces a connection that sends no reply for about this time.
	loggedDelay = time.Second
	// handshakeRecoveryPeriod is the time without a slow TLS handshake after which the log reports a
	// recovery. It exceeds maxSlowPeriod, because a client avoids handshakes for that long.
	calmPeriod = maxSlowPeriod + reviewInterval
	// handshakeReviewInterval is how often SlowHandshakeLog checks whether handshakes are still slow.
	reviewInterval = 5 * time.Second
	// handshakeReminderInterval is the time between the log lines while handshakes stay slow.
	reminderInterval = 30 * time.Second
)

// SlowHandshakeLog logs when a client's TLS handshakes become slow, while they stay slow, and when
// they recover. One instance serves all servers of a client, so that a large cluster does not flood
// the log. It is safe for concurrent use.
//
// [SlowHandshakeDetector] would be too sensitive for the log, because it reacts to milliseconds. It
// also ignores the handshakes that never end, although these can cost holds.
type HandshakeLog struct {
	log *slog.Logger

	mu      sync.Mutex  // guards the fields below
	review  *time.Timer // nil unless the log says that handshakes are slow
	began   time.Time   // when the log first said that handshakes are slow
	logged  time.Time   // when the log last said that handshakes are slow
	last    time.Time   // when the latest slow handshake ended
	server  string      // the server of the latest slow handshake
	count   int         // the slow handshakes since firstWarningAt
	running int         // the slow handshakes that have not ended
	closed  bool
}

// NewSlowHandshakeLog returns a SlowHandshakeLog, which the caller must close.
func NewHandshakeLog(log *slog.Logger) *HandshakeLog { return &HandshakeLog{log: log} }

// timeHandshake times a TLS handshake that begins now, until end is called. dialTime is how long
// the network connection took to open. The handshake's delay counts from twice that time.
func (l *HandshakeLog) watch(server string, dialTime time.Duration) (end func()) {
	limit := 2*dialTime + loggedDelay
	timer := time.AfterFunc(limit, func() { l.noteSlow(server, limit) })
	return func() {
		if quick := timer.Stop(); !quick {
			l.noteEnd()
		}
	}
}

func (l *HandshakeLog) noteSlow(server string, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.review == nil && !l.closed {
		l.log.Warn("TLS handshakes are slow; see docs/troubleshooting.md",
			"server", server, "slower_than", limit.Round(time.Millisecond))
		l.review = time.AfterFunc(reviewInterval, l.logReminderOrEnd)
		l.began = time.Now()
		l.logged = l.began
		l.count = 0
	}
	l.server = server
	l.count++
	l.running++
}

func (l *HandshakeLog) noteEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	l.last = time.Now()
}

func (l *HandshakeLog) logReminderOrEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return
	case l.running == 0 && time.Since(l.last) >= calmPeriod:
		l.log.Info("TLS handshakes are no longer slow", l.attrsLocked(l.last)...)
		l.review = nil
		return
	case time.Since(l.logged) >= reminderInterval:
		l.logged = time.Now()
		l.log.Warn("TLS handshakes are still slow", l.attrsLocked(l.logged)...)
	}
	l.review.Reset(reviewInterval)
}

func (l *HandshakeLog) attrsLocked(until time.Time) []any {
	return []any{"server", l.server, "lasted", until.Sub(l.began).Round(time.Millisecond), "slow_handshakes", l.count}
}

// Close stops the periodic reminders. Nothing is logged after Close has returned.
func (l *HandshakeLog) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.review != nil {
		l.review.Stop()
	}
}
