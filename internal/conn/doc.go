// Package conn has the connections to one server.
//
// A [Server] has connections of its own: one that many requests share, one for a
// request that comes alone, one for messages (two where there are plain and sharded channels), one
// for what replicas must acknowledge. A server that is slow or dead delays only those who ask for
// its own slots.
//
// All of them must lead to one server process, since a lock must not be taken on one server and
// released on another. The [DialFunc] sees to that.
//
// One connection can die without a word while its server is well. So when a server that was asked
// is silent for a while, a second connection is made beside the first, and takes its place
// as soon as the server answers there. If it does not, the server itself is silent: then requests
// fail at once, and have sent nothing. So does a request that finds no free seat among very many
// on one connection.
//
// A connection is suspect after the process was frozen, and after another one to its server broke.
// Then a request gets a new one, if the server takes any. The first request after an idle time does
// not wait for its timeout on a connection that another has replaced.
//
// A connection also ends when the server breaks the protocol: before rueidis reads a reply of an
// impossible size, or one that nobody asked for, which would end the process.
package conn
