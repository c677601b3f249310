// Command fleet measures how processes in Go and Java share one lock, over a network with delay and
// with work in their sections. Each fleet with Go in it is compared with the same fleet all in
// Java, in the same run. A case fails if two processes were inside at once; the run goes on, and
// ends with status 1. The raw results are saved after each case.
//
//	make bench-fleet                                # all cases; writes the pages
//	go -C bench run ./fleet -cases migration,many   # those with one of the words in their titles
//	go -C bench run ./fleet -cluster sharded        # on three masters; or: -cluster plain
//	go -C bench run ./fleet -render ..              # only write the pages, from the raw results
//	go -C bench run ./fleet -work 30ms go:plain:1 java:plain:1:100ms:10ms
//
// Arguments are the services of one fleet, each language:kind:callers[:pause[:round trip]]. The
// languages are go and java. The kinds are plain, fair, fenced, spin, read, write and multi (of two
// locks). The kinds expirable1, expirable4, semaphore1 and semaphore4 are the two semaphores, with
// so many permits. The word listener adds a subscriber that never takes the lock.
//
//	30xgo:plain:1            30 small services: one process with 30 clients, each with one caller
//	10xgo:plain:random:25ms  requests to 10 clients come at random, 25 ms apart on average
//	"go:read:6new"           6 callers that open a new client for each section
//
// Each service is a process with a proxy of its own. The processes stay for the whole run, so a JVM
// is warmed up once. They report when each section was asked for, began and ended, by the clock of
// this machine. All figures come from these times, but the servers count the scripts.
package main
