package locks

import (
	"fmt"
)

// Messages that inspect and doctor share. UnsetText is for a semaphore whose key does not exist.
// BareText is for a semaphore without expiring permits.
const (
	UnsetText = "A client is waiting for a semaphore with this name, but it was never set in this database, or Redis lost it. " +
		"The wait continues until a service sets its permits."
	BareText = "Unless it is an expirable semaphore, Redis does not know how many permits are held, and those of a crashed process are never returned."
)

// counterHints returns hints that explain the state of a semaphore or a latch.
func (s *Servers) counterHints(d *Details) []Hint {
	const expirable = "It is an expirable semaphore. "
	switch c := d.Counter; {
	case d.Kind == Latch:
		return []Hint{hintf("It is a countdown latch, and a client is waiting for it. It opens when the count reaches 0, and has no lease: " +
			"if a worker exited without counting down, it never opens.")}
	case c.Unset:
		return []Hint{{Text: UnsetText}}
	case d.Kind == Semaphore:
		return []Hint{{Text: "It is a semaphore, and a client is waiting for it. " + BareText}}
	case c.Partial:
		return append([]Hint{hintf(expirable+"This user needs +zcard +zcount to count more than %d permits.", maxHoldersRead)}, s.permitHints(d)...)
	case c.Held == 0:
		return []Hint{hintf(expirable + "Nobody holds a permit: those with an expired lease count as free.")}
	case c.Unleased > 0:
		return append([]Hint{{Text: expirable + UnleasedText(c)}}, s.permitHints(d)...)
	default:
		return append([]Hint{hintf(expirable+"The last permit expires in %s, unless it is renewed.", Short(d.TTL))}, s.permitHints(d)...)
	}
}

// UnleasedText returns a message that explains the risk of permits without a lease.
func UnleasedText(c *Counter) string {
	count := fmt.Sprintf("%d of %d", c.Unleased, c.Value+c.Held)
	if c.Partial {
		count = fmt.Sprintf("%d or more", c.Unleased)
	}
	return fmt.Sprintf("Permits without a lease: %s. Such a permit is held forever if its holder crashes, "+
		"and Redis does not know whether the holder is alive.", count)
}

// permitHints returns hints with the command that frees each permit without a lease. If all permits
// have a lease, it returns a hint for the first permit only.
func (s *Servers) permitHints(d *Details) (hints []Hint) {
	for i, p := range d.Permits[:min(len(d.Permits), maxItemsInHints)] {
		h := Hint{Purpose: "To free it", Command: s.Command("unlock --permit "+p.ID, d.Name)}
		switch {
		case p.Lease == NoTTL:
			h.Text = "The permit " + p.ID + " never expires. Freeing it does not stop a holder that is still working."
		case i == 0:
			h.Text, h.Purpose = "Freeing a permit does not stop a holder that is still working.", "To free the first one now"
		default:
			return hints
		}
		hints = append(hints, h)
	}
	return hints
}

// noJavaHint warns if there are permits without a lease while no Java service is connected. Only
// Java takes such permits, so their holder has probably died.
func noJavaHint(d *Details) []Hint {
	if d.Counter == nil || d.Counter.Unleased == 0 || len(d.unnamedClients) > 0 {
		return nil
	}
	return []Hint{hintf("No Java service is connected, so any that took a permit has exited or cannot reach the server.")}
}

// numberHint returns the hint for an integer key of unknown kind, which may be a semaphore, a latch
// or other data.
func numberHint(value int64, unread bool) Hint {
	why := "These look the same in Redis while nobody is waiting and no expirable permit is held."
	if unread {
		why = "This user is not allowed to read the key that would tell them apart: see docs/operations.md."
	}
	return hintf("The key holds the number %d. It may be a semaphore's available permits, "+
		"a countdown latch's count, or other data, but it is not a lock. %s", value, why)
}
