// Package lua is the catalog of the scripts that Redlatch runs on a server, with a typed Go
// function for each script.
//
// # Overview
//
// Each change to a lock is one script, so no client sees half of a change. A script's header says
// what the script decides, lists its keys, arguments and replies, and says what Java sees of it.
// One Go function builds each [Call], and [Run] sends the call and decodes the reply.
//
// [Catalog] lists the name, digest and source of every script; nothing else is ever sent by EVAL or
// SCRIPT LOAD. The file digests.txt has the names and digests for an allowlist. [Annotated] returns
// a whole script with its comments, and so does the tool. This is the script of a plain Lock:
//
//	redlatch scripts --annotated acquire_in_line
//
// # Files
//
//	plain, fair, fenced,
//	readwrite, grouped    the scripts of each kind of lock
//	multi                 several plain locks in one script
//	semaphore, permits    semaphores, and their permits that expire
//	countdown             countdown latches
//	ticket                holds that pass from one process to another
//	common                scripts that serve several kinds
//	waitlist              the order of the waiting clients, called "line" in names
//	fragments             code that several kinds include; a kind can also have its own fragments
//	wrappers              code that runs around a script, for [InLine] and [Noted]
//
// assemble.go puts the scripts together when the program starts, and explains the markers. Lua
// creates each function anew in each run, so frequent scripts include a fragment only in the branch
// that needs it. Scripts pass numbers to commands as strings, because a server formats a number
// slowly, and differently from version to version.
//
// Commands and keys are written as literals, because some proxies in front of a cluster refuse all
// other scripts. The scripts for many locks and fair_release_wake can't be written that way, so
// behind such a proxy other scripts do their work.
//
// # What is guaranteed
//
// A script is sent by its digest first, and in full when the server replies NOSCRIPT, within the
// same call. So a restart, a failover or SCRIPT FLUSH costs one round trip and no lock. NOSCRIPT
// proves that nothing ran; after any other failure, this package does not send the script again.
//
// Keys and messages are those of the [protocol] that Redisson reads and writes too. Two
// differences from Redisson matter most. A script sets the hold count instead of incrementing it,
// so a request that runs twice counts once. And each request that sets a count has its own
// tombstone, a key that the parameters call "latch". The client writes the tombstone only after a
// lost reply, to keep the request from taking effect later. Redisson's latch guards only releases,
// and each release writes a latch.
//
// A script that stops half-way leaves no lock without a TTL, and the same request can do the rest.
// Whichever command the ACL refuses, a lock is as before or as after the script, never in between.
// Releases and renewals also work on a server without free memory.
//
// The fields of a hash show the kind of lock. A read/write lock has the field "mode". Plain, fair
// and fenced locks have one field, and can't be told apart. A grouped lock has several fields and
// no mode. A script refuses to take or free a lock of another kind; see [OtherKind]. An owner does
// not count as the holder of such a lock even if its field is there, because a reader has the same
// field as a plain owner. A successful call needs no extra command for this check.
//
// A hash is a lock only if all its fields have the form of a lock's fields. Any other hash is an
// application's data: no script deletes it, writes to it or gives it a TTL, even if the check for
// another kind is off. Tombstones and readers' markers need no such check, because their names
// contain the client's random id.
//
// Semaphores and countdown latches are counters, without an owner whose count a script could set.
// A [Receipt], or the ids of the permits, make each of their requests count once.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package lua
