package conn

import "context"

// replyAwaitingContext lets its requests keep waiting for their replies after the wrapped context
// has ended.
type extendedContext struct {
	context.Context
	end    Poller // reports whether Context has ended
	conn   *Conn
	wanted func() bool
}

// ExtendContextWhileReplying returns a context that lets a request on c wait for its reply after
// ctx has ended. The wait lasts while c delivers other replies and stillWantsReply returns true.
// Replies come in order, so a retry would only go to the back of the same queue.
//
// stillWantsReply must follow the rules of [DonePoller]. A context that is derived from the result
// ends with ctx.
func (c *Conn) ExtendWhileReplying(ctx context.Context, stillWantsReply func() bool) context.Context {
	return &extendedContext{ctx, PollerOf(ctx), c, stillWantsReply}
}

// PollDone reports whether the request must stop waiting for its reply. It implements [DonePoller].
func (o *extendedContext) PollDone() bool {
	return o.end.PollDone() && (!o.conn.deliversReplies() || !o.wanted())
}

// hasRecentReply reports whether c has recently received a reply. The result is false for a
// replaced connection, because its successor may be much faster.
func (c *Conn) deliversReplies() bool {
	return !c.isReplaced() && c.wire.health.repliedWithin(c.connector.maxSilence)
}
