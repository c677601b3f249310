// Package window limits how many requests for new grants a client has in flight at one master. It
// has no I/O and no clock: callers pass in the time.
//
// A server that gets more requests than it can run answers each of them too late. The callers give
// up, their grants must be released, and that work delays the next requests even more. So excess
// requests wait in the client, where a caller can give up at no cost to the server. Renewals,
// releases and re-entries do not pass through the window.
//
// # Credits
//
// Each request needs a [Credit]. The request keeps the credit until its reply has arrived or its
// connection has ended, also if the caller has left. size.go decides how many credits there are:
// about a thousand while replies are prompt, and as few as one while they are slow.
//
// # Order
//
// A call that gets no credit waits with a [Ticket]. In order of arrival, every call would get its
// credit just when its time is over. So a call that has used most of the time that it can spare is
// late, and lets newer calls pass. queue.go has the whole order.
package window
