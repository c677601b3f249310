package multilock

import (
	"maps"

	"github.com/redlatch/redlatch/internal/ref"
)

var _ ref.TokenSet = (*hold)(nil)

// Tokens is part of ref.TokenSet.
func (h *hold) Tokens() map[string]int64 {
	tokens := make(map[string]int64)
	h.collectTokens(tokens, false)
	maps.DeleteFunc(tokens, func(_ string, token int64) bool { return token == 0 })
	if len(tokens) == 0 {
		return nil
	}
	return tokens
}

// collectTokens adds each held name to tokens, with 0 if the name has no token. It follows the
// holds and not the lockers, because a caller's own Locker hides the lock that it wraps.
func (h *hold) collectTokens(tokens map[string]int64, inRedLock bool) {
	inRedLock = inRedLock || h.lock.red
	for _, member := range h.Members() {
		if inner, isNested := member.(*hold); isNested {
			inner.collectTokens(tokens, inRedLock)
			continue
		}
		// Each server has its own counter, and a gate can't compare tokens of different counters.
		if _, repeated := tokens[member.Name()]; repeated || inRedLock {
			tokens[member.Name()] = 0
		} else {
			tokens[member.Name()] = member.Token()
		}
	}
}
