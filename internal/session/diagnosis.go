package session

import (
	"errors"
	"net"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// IsMasterDown reports whether err means that the resource's master does not answer, or refuses
// requests. A master whose replies arrive late is not down.
func (r *Resource) IsMasterDown(err error) bool {
	if err == nil || errors.Is(err, fault.ErrNotAcquired) {
		return false
	}
	refused := errors.Is(err, fault.ErrNotReplicated) || (errors.Is(err, fault.ErrUnavailable) && !isLateReply(err))
	if refused || !r.Session.isConnected() {
		return true
	}
	master := r.Session.Servers.Master(r.Key)
	return master == nil || (master.Server.SharedConnIfUsable() == nil && !master.Server.RepliedWithin(r.Session.Timeouts.Command))
}

// isLateReply reports whether err only says that a reply has not come in time. That includes
// net.ErrClosed, which means that the client itself has closed the connection.
func isLateReply(err error) bool {
	return reqerr.RequestTimedOut(err) || errors.Is(err, reqerr.ErrNoAnswer) || errors.Is(err, conn.ErrServerSilent) ||
		errors.Is(err, errServerSlow) || errors.Is(err, reqerr.ErrGrantTooLate) || errors.Is(err, net.ErrClosed)
}

// IsMasterOverloaded reports whether calls have lately waited long for the credits of key's master.
func (s *Session) IsMasterOverloaded(key string) bool {
	master := s.Servers.Master(key)
	s.overloadLog.mu.Lock()
	defer s.overloadLog.mu.Unlock()
	return s.overloadLog.overloadByMaster[master] != nil
}

// ExpectsNoSendDelay reports whether a request for the resource can probably be sent at once. That
// requires a known master that is not overloaded, and for whose credits no call is waiting.
func (r *Resource) ExpectsNoSendDelay() bool {
	s := r.Session
	if !s.isConnected() {
		return false
	}
	master := s.Servers.Master(r.Key)
	return master != nil && master.Window.Waiting() == 0 && !s.IsMasterOverloaded(r.Key)
}
