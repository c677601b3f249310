package conn

import "context"

// replyAwaitingContext lets its requests keep waiting for their replies after the wrapped context
// has ended.
type replyAwaitingContext struct {
	context.Context
	parentPoller    DonePoller // reports whether Context has ended
	conn            *Conn
	stillWantsReply func() bool
}

// ExtendContextWhileReplying returns a context that lets a request on c wait for its reply after
// ctx has ended. The wait lasts while c delivers other replies and stillWantsReply returns true.
// Replies come in order, so a retry would only go to the back of the same queue.
//
// stillWantsReply must follow the rules of [DonePoller]. A context that is derived from the result
// ends with ctx.
func (c *Conn) ExtendContextWhileReplying(ctx context.Context, stillWantsReply func() bool) context.Context {
	return &replyAwaitingContext{ctx, DonePollerOf(ctx), c, stillWantsReply}
}

// PollDone reports whether the request must stop waiting for its reply. It implements [DonePoller].
func (o *replyAwaitingContext) PollDone() bool {
	return o.parentPoller.PollDone() && (!o.conn.hasRecentReply() || !o.stillWantsReply())
}

// hasRecentReply reports whether c has recently received a reply. The result is false for a
// replaced connection, because its successor may be much faster.
func (c *Conn) hasRecentReply() bool {
	return !c.isReplaced() && c.socket.health.repliedWithin(c.connector.maxSilence)
}
