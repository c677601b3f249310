package linear

import (
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// unseen is the owner of a grant that no caller has seen.
const unseen = MaxOwners

// UnseenGrant returns a call that makes an impossible history possible, if Redis has granted that
// call a hold which its client has then given back. A client in Go does so if the wait has ended
// before the reply, or if a forced release makes two replies contradict each other. inGo says which
// owners are in Go.
//
// A further hold can explain a refusal, a "held" and a forced release, but never two holders. limit
// applies to each order that is looked for.
func (h *History) UnseenGrant(m Model, inGo func(owner int) bool, limit time.Duration) (call string, found bool) {
	h.mu.Lock()
	calls := slices.Clone(h.calls)
	h.mu.Unlock()
	for _, op := range calls {
		c := op.Input.(Call)
		if c.Act != Acquire || !inGo(c.Owner) || !isFailedWait(op) && !overlapsForce(op, calls) {
			continue
		}
		grant := porcupine.Operation{
			ClientId: unseen, Input: Call{Act: Acquire, Side: c.Side, Owner: unseen}, Output: Answer{OK: true},
			Call: op.Call, Return: givenBackBy(op, calls),
		}
		for _, stillHeld := range []bool{true, false} {
			back := grant
			back.Input, back.Output = Call{Act: Release, Side: c.Side, Owner: unseen}, Answer{OK: stillHeld}
			if porcupine.CheckOperationsTimeout(m.checked, append(telling(calls), grant, back), limit) == porcupine.Ok {
				return describe(c, op.Output.(Answer)), true
			}
		}
	}
	return "", false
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
