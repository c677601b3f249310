package render

import (
	"fmt"
	"strconv"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// State returns the kind, holder, hold count, TTL and waiters of a lock for a table.
func State(l locks.Lock) []string {
	holder, count := "-", "-"
	if l.Counter != nil {
		holder = counterText(l)
	}
	if len(l.Holders) > 0 {
		first := l.Holders[0]
		holder, count = first.Owner, strconv.Itoa(first.Count)
		if first.Client != nil {
			holder = printable.Text(first.Client.Label)
		}
		if first.Ticket {
			holder = "a ticket"
		}
		if l.Owners > 1 {
			holder += fmt.Sprintf(" and %d more", l.Owners-1)
		}
	}
	return []string{string(l.Kind), holder, count, TTL(l.TTL), waitingOf(l)}
}

// counterText says in few words how a semaphore or a latch stands.
func counterText(l locks.Lock) string {
	switch c := l.Counter; {
	case l.Kind == locks.Latch:
		return fmt.Sprintf("%d to go", c.Value)
	case c.Unset:
		return "not set"
	case l.Kind == locks.Semaphore:
		return fmt.Sprintf("%d free", c.Value)
	case c.Partial:
		return fmt.Sprintf("%d or more", c.Held)
	default:
		return fmt.Sprintf("%d of %d", c.Held, c.Value+c.Held)
	}
}

func TTL(ttl locks.Millis) string {
	switch ttl {
	case 0:
		return "-"
	case locks.NoTTL:
		return "none"
	default:
		return locks.Short(ttl)
	}
}

func waitingOf(l locks.Lock) string {
	switch {
	case l.Queued > 0:
		return strconv.Itoa(l.Queued) + " queued"
	case len(l.Line) > 0:
		return fmt.Sprintf("%d in line, %s: %s", len(l.Line), locks.Short(l.Line[0].Waited), waiterName(l.Line[0]))
	case l.Waiting > 0:
		return printable.Count(l.Waiting, "client")
	default:
		return "-"
	}
}

// waiterName is the shortest text that says who has a place.
func waiterName(p locks.Place) string {
	switch {
	case p.Client != nil:
		return printable.Text(p.Client.Label)
	case p.ClientID == "":
		return "Java or older clients"
	default:
		return printable.Text(p.ClientID)
	}
}

func Client(c *locks.Client) string {
	return printable.Text(c.Label) + " at " + c.Address
}

// Permit has the facts about a permit.
func Permit(p locks.Permit) string {
	if p.Lease == locks.NoTTL {
		return "no lease" + Note(", ", p.Note)
	}
	return "ends in " + locks.Short(p.Lease) + Note(", ", p.Note)
}

// Note shows the note of a holder on one line, after a separator. It is empty without a note.
// Anybody who can take a lock can write one, so nothing in it may reach a terminal as it is.
func Note(separator, note string) string {
	if note == "" {
		return ""
	}
	return separator + "note: " + printable.Line(note)
}
