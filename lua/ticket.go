package lua

import (
	"time"

	"github.com/redis/rueidis"
)

var (
	transfer     = named("transfer")
	ticketExtend = named("ticket_extend")
	ticketReturn = named("ticket_return")
	alert        = named("alert")
	fairAlert    = named("fair_alert")
)

// Transfer gives a lock from one field to another, one of which is a ticket's. It can be repeated.
// counter is the key from which it draws a fencing token, or empty. Grant.Shortened asks the caller
// to [Alert] the waiters.
func Transfer(lock, counter, latch, from, to string, lease time.Duration, strict bool) Call[Grant] {
	if counter == "" {
		counter = lock
	}
	args := []string{from, to, millis(lease), flag(strict)}
	return Call[Grant]{transfer, []string{lock, counter, latch}, args, func(m rueidis.RedisMessage) (Grant, error) {
		n, err := readNumbers(m)
		return Grant{Acquired: n[0] == 1, Token: n[1], Shortened: n[2] == 1}, err
	}}
}

// TicketExtend gives a lock a lease at least, if the field of a ticket holds it. It can be
// repeated.
func TicketExtend(lock, ticket string, lease time.Duration) Call[Grant] {
	return Call[Grant]{ticketExtend, []string{lock, NotesKey(lock)}, []string{ticket, millis(lease)}, readEntry}
}

// TicketReturn takes back a [Transfer] from a ticket. The ticket gets the lease, or what is left of
// a longer one from [TicketExtend]. It can be repeated. The caller must [Alert] the waiters.
func TicketReturn(lock, from, ticket string, lease time.Duration) Call[Grant] {
	return Call[Grant]{ticketReturn, []string{lock, NotesKey(lock)}, []string{from, ticket, millis(lease)}, readEntry}
}

// Alert makes the waiters of a lock ask again, so that they learn its new TTL.
func Alert(lock, channel, publish string) Call[Release] {
	return Call[Release]{alert, []string{lock, channel}, []string{publish}, readRelease}
}

// FairAlert is [Alert] for a fair lock.
func FairAlert(k FairKeys, publish string) Call[Release] {
	return Call[Release]{fairAlert, []string{k.Lock, k.Queue}, nil, func(m rueidis.RedisMessage) (Release, error) {
		_, wake, err := readTurn(m, k.Channel, publish)
		return Release{Held: true, wake: wake}, err
	}}
}
