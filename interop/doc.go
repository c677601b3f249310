// Package interop is not needed by applications. It holds the tests in which Go and a real Redisson
// share locks on one Redis.
//
//   - A topic is a promise that each language makes to the other. It is written once over two
//     owners, and runs in both directions (topics_test.go).
//   - Random programs run with owners in Java, in Go and in both. After each step the answers, the
//     messages and the data in Redis are compared (random_test.go).
//   - Several processes of both languages share a lock, and some are killed (processes_test.go).
//   - The answers that many owners get at one time must be those that one lock can give
//     (histories_test.go).
//
// The last two, and all topics on clusters and below sentinels, need the build tag interop.
package interop
