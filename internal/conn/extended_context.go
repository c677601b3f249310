package conn

import "context"

// extendedContext is a context whose requests may keep waiting for their replies after the wrapped
// context has ended.
type extendedContext struct {
	context.Context
	end    Poller // reports whether Context has ended
	conn   *Conn
	wanted func() bool
}

// ExtendWhileReplying returns a context for requests on c. After the end of ctx, such a request
// still waits for its reply while c delivers other replies and wanted returns true. Replies come in
// order, so a retry would only go to the back of the same queue.
//
// wanted must follow the rules of [Poller]. A context that is derived from the result ends with
// ctx.
func (c *Conn) ExtendWhileReplying(ctx context.Context, wanted func() bool) context.Context {
	return &extendedContext{ctx, PollerOf(ctx), c, wanted}
}

// PollDone implements [Poller].
func (o *extendedContext) PollDone() bool {
	return o.end.PollDone() && (!o.conn.deliversReplies() || !o.wanted())
}

// deliversReplies reports whether c has recently received a reply. The result is false for a
// replaced connection, because its successor may be much faster.
func (c *Conn) deliversReplies() bool {
	return !c.isReplaced() && c.wire.health.repliedWithin(c.connector.maxSilence)
}
