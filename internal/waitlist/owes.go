package waitlist

import "github.com/redlatch/redlatch/internal/clock"

// Owes says whether the client's next attempt for a lock must leave a turn to others, by rule 5 or
// 6. Unlike Ask, it changes nothing.
func (ts *Turns) Owes(name string, now clock.Instant) bool {
	t := ts.of(name, "", now, false)
	return t != nil && t.fresh && now.Sub(t.ended) <= Grace && (t.heard || now.Sub(t.busySince) >= pauseAfter)
}
