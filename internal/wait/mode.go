package wait

// mode says how the first waiter of a queue learns that it should try again. Begin chooses the mode
// once, and it never changes.
type mode uint8

const (
	// modeSubscribe subscribes to the lock's channel, and tries after each message. It is the only
	// mode that ignores the wait list in Redis. See mode_subscribe.go.
	modeSubscribe mode = iota
	// modeWaitList takes an entry in the wait list in Redis, and tries when that list notifies the
	// waiter. See mode_waitlist.go.
	modeWaitList
	// modePoll receives no messages, and tries after each delay of a back-off. See mode_poll.go.
	modePoll
)

// mode returns the mode that the parameters select.
func (p *Params[C]) mode() mode {
	switch {
	case p.Spin != nil:
		return modePoll
	case p.List.Want != 0 && !p.List.Ignore:
		return modeWaitList
	default:
		return modeSubscribe
	}
}

// respectsWaitList reports whether attempts in this mode let earlier entries of the wait list in
// Redis go first.
func (m mode) respectsWaitList() bool { return m != modeSubscribe }

// awaitRetry sleeps after a refusal, in the waiter's mode, until another attempt may succeed. It
// returns an error if the call must stop.
func (w *Waiter[C]) awaitRetry(refusal *Outcome) error {
	if mayTry, _, _ := w.queueStatus(); !mayTry {
		return nil // Only the first waiter polls or receives messages. Others sleep in awaitFront.
	}
	if w.mode == modePoll {
		return w.awaitPoll(refusal.Place.HeldBack)
	}
	if w.mode == modeWaitList && !w.usedListEntry {
		// The refused attempt added no entry to the wait list, so no notification would come. Try
		// again immediately, this time with an entry.
		return nil
	}
	sub, until, err := w.prepareToReceive(refusal)
	if sub == nil {
		return err
	}
	if w.mode == modeWaitList {
		return w.awaitNotification(sub, until)
	}
	return w.awaitMessage(sub, until)
}
