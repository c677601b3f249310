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
// A dial can get no answer although its server is healthy. So a dial to a master gets spare dials
// beside it (spare.go).
//
// After a delayed TLS handshake, a server's handshakes count as slow for some seconds
// ([SlowHandshakes]). A connection to that server may then be silent for longer, and lock requests
// avoid the synchronous connection.
//
// A connection is suspect after this process was suspended, or after another connection to the same
// server broke. The next request then gets a new connection, if the server accepts connections.
// health.go has the states of a connection.
//
// A connection is also closed when the server violates the protocol. That happens before rueidis
// reads an oversized reply or a reply without a request, either of which would crash the process.
package conn
