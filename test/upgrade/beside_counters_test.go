//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func countersBeside(t *testing.T, one, other string) {
	inPair(t, one, other, "permits", sharesAPermit)
	inPair(t, one, other, "semaphore", sharesASemaphore)
	inPair(t, one, other, "countdown latch", sharesALatch)
	for _, kind := range ticketKinds {
		inPair(t, one, other, "ticket of "+kind, func(t *testing.T, p pair) { passesATicket(t, p, kind) })
	}
}

func sharesAPermit(t *testing.T, p pair) {
	p.one.expect(t, "held", "try", "permit", "exports")
	p.other.expect(t, "taken", "try", "permit", "exports")
	wait(t, p.server, p.other, "permit", "exports")
	p.one.expect(t, "ok", "unlock", "exports")
	require.Equal(t, "held", p.other.answer(t))
	p.one.expect(t, "taken", "try", "permit", "exports")
	losesNoUpdate(t, p, "permit", "permit")
}

func sharesASemaphore(t *testing.T, p pair) {
	p.one.expect(t, "true", "semaphore", "seats", 1)
	p.other.expect(t, "false", "semaphore", "seats", 5)
	p.one.expect(t, "ok", "acquire", "seats")
	waitWith(t, p.server, p.other, "seats", "acquire", "seats")
	p.one.expect(t, "ok", "release", "seats")
	require.Equal(t, "ok", p.other.answer(t))
	require.Equal(t, "0", p.server.Do(t, "GET", "seats").Text())
}

func sharesALatch(t *testing.T, p pair) {
	p.one.expect(t, "true", "latch", "loaded", 2)
	p.other.expect(t, "ok", "down", "loaded")
	waitWith(t, p.server, p.other, "loaded", "await", "loaded")
	p.one.expect(t, "ok", "down", "loaded")
	require.Equal(t, "ok", p.other.answer(t))
}

func passesATicket(t *testing.T, p pair, kind string) {
	p.one.expect(t, "held", "try", kind, "order")
	ticket := p.one.ask(t, "detach", "order")
	p.other.expect(t, "taken", "try", kind, "order")
	p.other.expect(t, "held", "resume", kind, "order", ticket)
	p.one.expect(t, "spent", "resume", kind, "order", ticket)
	p.one.expect(t, "taken", "try", kind, "order")
	p.other.expect(t, "ok", "unlock", "order")
	p.one.expect(t, "held", "try", kind, "order")
}

// recordCounters is recordFixtures for semaphores, countdown latches and tickets.
func recordCounters(t *testing.T, commit, program string) {
	server := redistest.Start(t)
	p := start(t, program, server, "")
	for _, kind := range ticketKinds {
		p.expect(t, "held", "try", kind, kind)
		server.Do(t, "HSET", "tickets", kind, p.ask(t, "detach", kind))
	}
	p.expect(t, "true", "semaphore", "seats", 3)
	p.expect(t, "ok", "acquire", "seats")
	p.expect(t, "true", "latch", "loaded", 3)
	p.expect(t, "ok", "down", "loaded")
	writeOnce(t, countersFixture(commit), dump(t, server))
}
