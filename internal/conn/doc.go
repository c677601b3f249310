// Package conn manages the connections to one server.
//
// # Connections
//
// Each [Server] has its own connections, so a slow or dead server delays only its own requests:
//
//   - The shared connection carries many requests at once.
//   - The synchronous connection carries a request while no other request is in flight. It is
//     faster, because the calling goroutine reads the reply.
//   - The exclusive connection carries the writes that replicas must acknowledge, because WAIT
//     blocks a connection. It also works synchronously, one pipeline at a time.
//   - A Pub/Sub connection receives messages. Plain and sharded channels need one connection each.
//
// All these connections must reach the same server process, because a lock must not be acquired on
// one server and released on another. The [DialFunc] ensures that.
//
// A connection that carries scripts never subscribes or unsubscribes, so each command there has
// exactly one reply. rueidis sends PING after UNSUBSCRIBE, and guesses from the text of an error
// which of the two commands was refused. After a wrong guess, each request gets its neighbour's
// reply, and may take another request's grant for its own.
//
// The shared connection also gets the server's announcements of flushes (flush.go).
//
// # In-flight slots
//
// A request needs one of its connection's in-flight slots. Some slots are reserved for requests
// with a higher [Priority]. A request that gets no slot in time fails with a [NotSentError].
//
// # Failures
//
// A connection can die unnoticed while its server is healthy. So when a connection is silent, which
// means that it has awaited a reply for too long, the client dials a new connection. It switches
// over as soon as the server replies there. If the new connection gets no reply either, the server
// itself is silent, and requests fail early with a [NotSentError]. The first request after an idle
// time fails as soon as its silent connection is replaced, without waiting for its timeout.
//
// By default, a connection is silent after 1.125 s, or after 1.25 times its own round trip if that
// is longer. The limit is Timeout, and a third of LockWatchdogTimeout. A client that always has
// requests in flight measures no new round trip, and so keeps the longer time when the route is
// quick again. An idle client notices a frozen server within 12 s, or some seconds later with TLS.
//
// A dial can get no answer although its server is healthy. So while a dial to a master is
// unanswered, the client starts extra dials in parallel, called spare dials (spare.go). Once Open
// has found the masters, no other server gets spare dials, so one unanswered dial can keep the
// client from a replica or a sentinel for ConnectTimeout. If the first address of a host name is
// silent, spare dials reach none of its further addresses in that IP family: a spare dial lasts
// 1 s, and Go gives each address at least 2 s.
//
// With TLS, the client needs a second or two longer to leave a killed or demoted master whose
// address has gone silent.
//
// After a delayed TLS handshake, a server's handshakes count as slow for some seconds
// ([SlowHandshakeDetector]). A connection to that server may then be silent for longer, and lock
// requests avoid the synchronous connection.
//
// A connection may be broken after this process was suspended, or after another connection to the
// same server broke. The next request then gets a new connection, if the server accepts
// connections. With the defaults, a suspension counts from 8.5 s. health.go has the states of a
// connection.
//
// A connection is also closed when the server violates the protocol. That happens before rueidis
// reads an oversized reply or a reply without a request, either of which would crash the process.
package conn
