package linear

import (
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// unseen is the owner of a grant that no caller has seen.
const unseen = MaxOwners

// givenBackWithin is the longest time from the end of a call to the release of its unseen grant.
// That takes two round trips, but the process may be paused meanwhile.
const givenBackWithin = 5 * time.Second

// report is a client's word that it has sent a release which no caller has asked for.
type report struct {
	owner int
	held  bool  // Redis still had the hold
	at    int64 // after the reply, in the microseconds of the calls
}

// GaveBack records that a client has released a hold of owner which no caller had, and got the
// reply before the time at. held says whether Redis still had that hold.
func (h *History) GaveBack(owner int, held bool, at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reports = append(h.reports, report{owner, held, at.UnixMicro() + 1})
}

// UnseenGrant returns a call that makes an impossible history possible, if Redis has granted that
// call a hold which its client has then given back. A client in Go does so if the wait has ended
// before the reply, or if a forced release makes two replies contradict each other. The client must
// have reported the release soon after the call, and the hold ends before that report.
//
// A further hold can explain a refusal, a "held" and a forced release, but never two holders. limit
// applies to each order that is looked for.
func (h *History) UnseenGrant(m Model, limit time.Duration) (call string, found bool) {
	h.mu.Lock()
	calls, reports := slices.Clone(h.calls), slices.Clone(h.reports)
	h.mu.Unlock()
	for _, r := range reports {
		for _, op := range calls {
			if !r.canFollow(op) || !isFailedWait(op) && !overlapsForce(op, calls) {
				continue
			}
			c := op.Input.(Call)
			grant := porcupine.Operation{
				ClientId: unseen, Input: Call{Act: Acquire, Side: c.Side, Owner: unseen}, Output: Answer{OK: true},
				Call: op.Call, Return: min(r.at, givenBackBy(op, calls)),
			}
			back := grant
			back.Input, back.Output = Call{Act: Release, Side: c.Side, Owner: unseen}, Answer{OK: r.held}
			// Without this, a release that found nothing could precede the grant, which would then last.
			gone := back
			gone.Output, gone.Call, gone.Return = Answer{}, back.Return+1, back.Return+1
			orders := append(telling(calls), grant, back, gone)
			if porcupine.CheckOperationsTimeout(m.checked, orders, limit) == porcupine.Ok {
				return describe(c, op.Output.(Answer)), true
			}
		}
	}
	return "", false
}

// canFollow reports whether the release can be that of a grant to op.
func (r report) canFollow(op porcupine.Operation) bool {
	c := op.Input.(Call)
	return c.Act == Acquire && c.Owner == r.owner && op.Call <= r.at && r.at <= op.Return+givenBackWithin.Microseconds()
}

func overlapsForce(op porcupine.Operation, calls []porcupine.Operation) bool {
	return slices.ContainsFunc(calls, func(other porcupine.Operation) bool {
		return other.Input.(Call).Act == Force && other.Output.(Answer).OK && other.Call <= op.Return && op.Call <= other.Return
	})
}

// givenBackBy returns the time at which an unseen grant of op is gone for certain. That is the end
// of the owner's first successful acquisition from op on.
func givenBackBy(op porcupine.Operation, calls []porcupine.Operation) int64 {
	end := int64(math.MaxInt64)
	for _, later := range calls {
		if later.ClientId == op.ClientId && later.Call >= op.Call && later.Input.(Call).Act == Acquire && later.Output.(Answer).OK {
			end = min(end, later.Return)
		}
	}
	return end
}
