package conn

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// minLoggedHandshakeDelay is how late a TLS handshake must be to be logged as slow. With the
	// default timeouts, a client replaces a connection that sends no reply for about this time.
	minLoggedHandshakeDelay = time.Second
	// handshakeRecoveryPeriod is the time without a slow TLS handshake after which the log reports a
	// recovery. It exceeds maxSlowPeriod, because a client avoids handshakes for that long.
	handshakeRecoveryPeriod = maxSlowPeriod + handshakeReviewInterval
	// handshakeReviewInterval is how often SlowHandshakeLog checks whether handshakes are still slow.
	handshakeReviewInterval = 5 * time.Second
	// handshakeReminderInterval is the time between the log lines while handshakes stay slow.
	handshakeReminderInterval = 30 * time.Second
)

// SlowHandshakeLog logs when a client's TLS handshakes become slow, while they stay slow, and when
// they recover. One instance serves all servers of a client, so that a large cluster does not flood
// the log. It is safe for concurrent use.
//
// [SlowHandshakeDetector] would be too sensitive for the log, because it reacts to milliseconds. It
// also ignores the handshakes that never end, although these can cost holds.
type SlowHandshakeLog struct {
	log *slog.Logger

	mu                    sync.Mutex  // guards the fields below
	reviewTimer           *time.Timer // nil unless the log says that handshakes are slow
	firstWarningAt        time.Time   // when the log first said that handshakes are slow
	lastWarningAt         time.Time   // when the log last said that handshakes are slow
	lastSlowHandshakeAt   time.Time   // when the latest slow handshake ended
	lastSlowServer        string      // the server of the latest slow handshake
	slowHandshakeCount    int         // the slow handshakes since firstWarningAt
	slowHandshakesRunning int         // the slow handshakes that have not ended
	closed                bool
}

// NewSlowHandshakeLog returns a SlowHandshakeLog, which the caller must close.
func NewSlowHandshakeLog(log *slog.Logger) *SlowHandshakeLog { return &SlowHandshakeLog{log: log} }

// timeHandshake times a TLS handshake that begins now, until end is called. dialTime is how long
// the network connection took to open. The handshake's delay counts from twice that time.
func (l *SlowHandshakeLog) timeHandshake(server string, dialTime time.Duration) (end func()) {
	limit := 2*dialTime + minLoggedHandshakeDelay
	timer := time.AfterFunc(limit, func() { l.noteSlowHandshake(server, limit) })
	return func() {
		if quick := timer.Stop(); !quick {
			l.noteSlowHandshakeEnded()
		}
	}
}

func (l *SlowHandshakeLog) noteSlowHandshake(server string, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reviewTimer == nil && !l.closed {
		l.log.Warn("TLS handshakes are slow; see docs/troubleshooting.md",
			"server", server, "slower_than", limit.Round(time.Millisecond))
		l.reviewTimer = time.AfterFunc(handshakeReviewInterval, l.logReminderOrRecovery)
		l.firstWarningAt = time.Now()
		l.lastWarningAt = l.firstWarningAt
		l.slowHandshakeCount = 0
	}
	l.lastSlowServer = server
	l.slowHandshakeCount++
	l.slowHandshakesRunning++
}

func (l *SlowHandshakeLog) noteSlowHandshakeEnded() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowHandshakesRunning--
	l.lastSlowHandshakeAt = time.Now()
}

func (l *SlowHandshakeLog) logReminderOrRecovery() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.closed:
		return
	case l.slowHandshakesRunning == 0 && time.Since(l.lastSlowHandshakeAt) >= handshakeRecoveryPeriod:
		l.log.Info("TLS handshakes are no longer slow", l.logAttrsLocked(l.lastSlowHandshakeAt)...)
		l.reviewTimer = nil
		return
	case time.Since(l.lastWarningAt) >= handshakeReminderInterval:
		l.lastWarningAt = time.Now()
		l.log.Warn("TLS handshakes are still slow", l.logAttrsLocked(l.lastWarningAt)...)
	}
	l.reviewTimer.Reset(handshakeReviewInterval)
}

func (l *SlowHandshakeLog) logAttrsLocked(until time.Time) []any {
	return []any{"server", l.lastSlowServer, "lasted", until.Sub(l.firstWarningAt).Round(time.Millisecond), "slow_handshakes", l.slowHandshakeCount}
}

// Close stops the periodic reminders. Nothing is logged after Close has returned.
func (l *SlowHandshakeLog) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.reviewTimer != nil {
		l.reviewTimer.Stop()
	}
}
