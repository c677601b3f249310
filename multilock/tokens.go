package multilock

import (
	"maps"

	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/session"
)

var _ ref.TokenSet = (*hold)(nil)

// Tokens is part of ref.TokenSet.
func (h *hold) Tokens() map[string]int64 {
	set := tokenSet{tokens: make(map[string]int64), counters: make(map[string]tokenCounter)}
	set.collect(h, false)
	maps.DeleteFunc(set.tokens, func(_ string, token int64) bool { return token == 0 })
	if len(set.tokens) == 0 {
		return nil
	}
	return set.tokens
}

// tokenCounter identifies the counter from which a token was drawn. All fakes share the zero value.
type tokenCounter struct {
	servers  string
	database int
	key      string
}

// tokenSet has an entry for each fenced name. The token is 0 if a gate can't use it.
type tokenSet struct {
	tokens   map[string]int64
	counters map[string]tokenCounter
}

// collect follows the holds and not the lockers, because a caller's own Locker hides the lock that
// it wraps.
func (s tokenSet) collect(h *hold, inRedLock bool) {
	inRedLock = inRedLock || h.lock.red
	for _, member := range h.Members() {
		if inner, isNested := member.(*hold); isNested {
			s.collect(inner, inRedLock)
		} else if member.Token() != 0 {
			s.add(member, inRedLock)
		}
	}
}

// add keeps the highest token of a name that was entered several times. A gate can't compare the
// tokens of different counters, so a name on several servers has no token.
func (s tokenSet) add(member ref.Holder, inRedLock bool) {
	name, counter := member.Name(), counterOf(member)
	earlier, repeated := s.counters[name]
	s.counters[name] = counter
	if inRedLock || (repeated && (earlier != counter || s.tokens[name] == 0)) {
		s.tokens[name] = 0
		return
	}
	s.tokens[name] = max(s.tokens[name], member.Token())
}

func counterOf(member ref.Holder) tokenCounter {
	held, onServer := member.(session.Hold)
	if !onServer {
		return tokenCounter{}
	}
	resource, _ := held.Resource()
	cfg := &resource.Session.Config
	return tokenCounter{servers: cfg.Servers.String(), database: cfg.Database, key: resource.Key}
}
