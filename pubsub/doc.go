// Package pubsub is not needed by applications. Its API has no compatibility guarantee. It lets all
// waiters of a client share one subscription per channel, and one connection for all channels.
//
// # Overview
//
// A waiter joins the channel of its lock, and leaves it at the end. The first member of a channel
// makes the Hub subscribe, and the others share the subscription. After the last member has left,
// the subscription lingers for a while before the Hub unsubscribes.
//
// Events wake the members through a Go channel with a buffer of one, so several events can merge
// into one wake-up. A wake-up only means "ask Redis again". A waiter that missed one still has the
// lock's TTL and a slow poll. The following sequence never misses a release:
//
//	try → Join → until Confirmed: wait for Wake → try → wait for Wake → try → … → Leave
//
// The second try sees any release that happened before the confirmation, and any later release
// wakes the waiter. Each of these events causes a wake-up: a message of any content
// (wire-protocol.md §1), a confirmation, a refusal, the loss of the connection, and Close. Events
// before the Join do not, so check Confirmed before the first wait. If it is true then, and
// HeardSince the first try is false, the second try is not needed: the subscription is older than
// the first try.
//
// The Hub owns the table of channels and members, and the link owns the connection. One goroutine
// compares what the table wants with what the server has confirmed, and sends the difference in
// pipelined batches. There is no goroutine or timer per channel, and nothing runs while the Hub is
// idle.
//
// # What is guaranteed
//
//   - A message that is published after Confirmed was true wakes the Subscription. If the message
//     is lost together with the connection, the loss of the connection wakes it.
//   - Nobody relies on a subscription that is being ended. A Join before the UNSUBSCRIBE keeps the
//     old subscription, and a Join after it waits for a new one.
//   - Each message wakes every Subscription of its channel, or goes to its function: see
//     Hub.JoinReading.
//   - Join, Leave, Confirmed, HeardSince and Err never wait for the network.
//   - After the last member has left and the linger time has elapsed, neither the server nor the
//     table retains the channel. This is also true if the server refused or never confirmed it.
//
// # What is not guaranteed
//
//   - One wake-up per message. Wake-ups merge, and some come without a message.
//   - That the server still has a Confirmed subscription at this moment. The Hub notices a dead
//     connection when it ends or when rueidis's ping fails (after KeepAlive plus ConnWriteTimeout).
//     Until then messages are lost, and the waiter's poll has to make up for them.
//   - An order between channels, or between the members of one channel.
//   - That the server drops a channel at once. The Hub does not unsubscribe while the server has
//     problems (see below). A user without permission to UNSUBSCRIBE keeps its subscriptions until
//     the connection ends, and the Hub ignores their messages.
//
// # Failure handling
//
// If the connection is lost or a reply takes longer than 10 s (2 s for UNSUBSCRIBE), the Hub wakes
// all members, and none is Confirmed. It forgets channels without members. While there are members,
// it reconnects with backoff (Options.Retry); otherwise it reconnects at the next Join. Then it
// subscribes again, and wakes each member when its channel is confirmed.
//
// If the server drops one channel, for example because a sharded channel's slot moved, the Hub does
// the same for that channel only.
//
// If the server rejects a channel with a temporary error, such as LOADING, BUSY, OOM or
// CLUSTERDOWN, the Hub retries with backoff. Any other error, such as NOPERM, MOVED or an unknown
// command, becomes the Err of the current members. The next Join tries again.
//
// If the server rejects an UNSUBSCRIBE, as a cluster node without slots does, the Hub closes the
// connection and treats it as lost. It does not do this for MOVED or a forbidden command.
//
// If the server is running a long script or cannot write to its disk, the Hub postpones each
// UNSUBSCRIBE. rueidis 1.0.79 panics when it sends that command to such a server, so the Hub first
// sends PING. The user needs +ping, +subscribe and +unsubscribe (or +ssubscribe and +sunsubscribe),
// and the channels (&redisson_* for Redisson's).
//
// If the server is frozen, Close waits for at most 1 s.
package pubsub
