// Package lease is what a client knows about one owner and one lock, and until when it may trust
// that. It has no I/O and no goroutines, and all times are handed in: as the time since any fixed
// moment, which takes less memory than a time.Time.
//
// A client can't look at the server all the time, so it keeps a copy: a [State] has the hold counts
// exactly, and the ends of the keys as lower bounds. An end is counted from before the request was
// sent, so the key on the server can only end later. For each change that a script makes on the
// server, one function makes the same change to a State.
//
// While the answer to a request is missing, the server may have the state before the request or the
// one after it. A [Record] has both, and is trusted only as long as the one that ends first. This
// is also true when the answer is lost for good. So whatever a request has done, or will do later,
// the client stops trusting a key before the key ends.
package lease

import (
	"slices"

	"github.com/redlatch/redlatch/internal/clock"
)

// Mode is how an owner holds a lock. Most locks know exclusive holds only.
type Mode uint8

// The modes. One owner can have holds of both in a read/write lock.
const (
	Exclusive Mode = iota
	Shared
	modes // how many there are
)

// State is what the server has of one owner in one lock. The zero State is: nothing.
type State struct {
	// Counts are the hold counts by mode.
	Counts [modes]int32
	// Ends are the earliest times at which the holds of each mode can end. The modes do not depend
	// on each other: the scripts let a lock live for as long as the longest lease in it. For shared
	// holds this is the end of their marker. When another reader leaves, the lock itself lives on
	// only as long as the longest marker.
	Ends [modes]clock.Instant
}

// change is what a script does that sets the count and the lease of one mode: an acquisition, a
// re-entry, an extension, or a release, which sets what is left.
type change struct {
	end   clock.Instant // when the lease is over; 0 if the count is 0
	count int32
	mode  Mode
}

func (s State) after(c change) State {
	s.Counts[c.mode], s.Ends[c.mode] = c.count, c.end
	return s
}

// afterAtMaster is after for a change that the next master may lack. There the old leases go on, so
// it lengthens none.
func (s State) afterAtMaster(c change) State {
	next := s.after(c)
	for m, end := range s.Ends {
		if s.Counts[m] > 0 {
			next.Ends[m] = min(next.Ends[m], end)
		}
	}
	return next
}

// Renew is what the watchdog's script does: it only lengthens leases.
func (s State) Renew(end clock.Instant) State {
	for m, count := range s.Counts {
		if count > 0 {
			s.Ends[m] = max(s.Ends[m], end)
		}
	}
	return s
}

// Record has every State that the server may have. Its zero value is: nothing. One request at a
// time may change it, and renewals may run beside that. A Record must not be copied.
type Record struct {
	states   []State  // before the request under way; more than one while an earlier one is in doubt
	inline   [1]State // the memory for that one state that there is most of the time
	request  change   // the request under way, while asking is true
	inFlight bool
	epoch    uint32 // counts the changes, so that a renewal knows whether one came between
}

// Epoch is the number of changes so far. A renewal that is sent now passes it to Renewed.
func (r *Record) Epoch() uint32 { return r.epoch }

// Outdate makes renewals that were sent before count for nothing. It is for the late answer to a
// request that may have had an effect: the request may have run behind them.
func (r *Record) Outdate() { r.epoch++ }

// Unchanged says that nothing has changed since an epoch, and that nothing may change later.
func (r *Record) Unchanged(epoch uint32) bool {
	return epoch == r.epoch && !r.inFlight && len(r.states) == 1
}

// Until is when the trust in the holds of a mode ends: the earliest end in all possible states.
func (r *Record) ValidUntil(m Mode) (until clock.Instant) {
	for i, s := range r.states {
		if i == 0 {
			until = s.Ends[m]
		}
		until = min(until, s.Ends[m])
		if r.inFlight {
			until = min(until, s.after(r.request).Ends[m])
		}
	}
	return until
}

// Begin must be called before a request is sent that sets the count and the lease of one mode. end
// is when the lease is over. TookEffect, HadNoEffect or MayHaveEffect must follow.
func (r *Record) Begin(m Mode, count int, end clock.Instant) {
	if count == 0 {
		end = 0
	}
	if len(r.states) == 0 {
		r.states = append(r.inline[:0], State{})
	}
	r.request, r.inFlight = change{end, int32(count), m}, true //nolint:gosec // nobody enters a lock two thousand million times
}

// TookEffect says that the request took effect.
func (r *Record) TookEffect() {
	for i, s := range r.states {
		r.states[i] = s.after(r.request)
	}
	r.conclude()
}

// TookEffectAtMaster is TookEffect for a request that the next master may lack.
func (r *Record) TookEffectAtMaster() {
	for i, s := range r.states {
		r.states[i] = s.afterAtMaster(r.request)
	}
	r.conclude()
}

// HadNoEffect says that the request had no effect and never will. So a renewal that overlaps it
// still counts. Otherwise a release that is refused again and again, as while a slot moves, could
// cost the owner its other holds.
func (r *Record) HadNoEffect() { r.inFlight = false }

// MayHaveEffect says that the request may have taken effect, or may still do so. Until Settle
// nothing else may change the Record: what is confirmed now, the request could undo later.
func (r *Record) MayHaveEffect() {
	for _, s := range r.states {
		r.states = append(r.states, s.after(r.request))
	}
	r.conclude()
}

// MayHaveEffectAtMaster is MayHaveEffect for a request that the next master may lack.
func (r *Record) MayHaveEffectAtMaster() {
	for _, s := range r.states {
		r.states = append(r.states, s.afterAtMaster(r.request))
	}
	r.conclude()
}

// conclude ends the request under way. Of states with the same counts one is enough, with the
// earlier ends.
func (r *Record) conclude() {
	r.epoch++
	r.inFlight = false
	kept := r.states[:0]
	for _, s := range r.states {
		i := slices.IndexFunc(kept, func(known State) bool { return known.Counts == s.Counts })
		if i < 0 {
			kept = append(kept, s)
			continue
		}
		for m, end := range s.Ends {
			kept[i].Ends[m] = min(kept[i].Ends[m], end)
		}
	}
	r.states = kept
}

// Settle says which count the server has in one mode, after nothing in doubt can take effect any
// more. It returns false when no possible state has that count: then nothing is to be trusted.
func (r *Record) Resolve(m Mode, count int) bool {
	r.states = slices.DeleteFunc(r.states, func(s State) bool { return int(s.Counts[m]) != count })
	r.conclude()
	return len(r.states) > 0
}

// Has says whether the server certainly has that count in a mode. A Record that no request has
// changed yet knows nothing for certain: the owner may have been here before.
func (r *Record) Has(m Mode, count int) bool {
	other := func(s State) bool { return int(s.Counts[m]) != count }
	return !r.inFlight && len(r.states) > 0 && !slices.ContainsFunc(r.states, other)
}

// MayHave says whether the server can have that count in a mode.
func (r *Record) MayHave(m Mode, count int) bool {
	return slices.ContainsFunc(r.states, func(s State) bool { return int(s.Counts[m]) == count })
}

// Limit says that the server has the lock until end at most. The Record must be Unchanged since it
// was asked. A new master can lack the last request that lengthened the lease.
func (r *Record) Shorten(end clock.Instant) {
	for m := range r.states[0].Ends {
		r.states[0].Ends[m] = min(r.states[0].Ends[m], end)
	}
}

// Renewable says whether a successful renewal counts that was sent in an epoch. It does not if the
// lease has changed since: nobody knows then which came first. But it counts while a request is
// under way, which can take long while a slot moves. The Record then takes the request to come
// last. Of the two orders, that one has the earlier end.
func (r *Record) Renewable(epoch uint32) bool { return epoch == r.epoch && len(r.states) == 1 }

// Renewed applies a renewal that was sent in the given epoch, with a lease until end. It returns
// false, and changes nothing, when the Record is not Renewable.
func (r *Record) Renewed(epoch uint32, end clock.Instant) bool {
	if !r.Renewable(epoch) {
		return false
	}
	r.states[0] = r.states[0].Renew(end)
	return true
}
