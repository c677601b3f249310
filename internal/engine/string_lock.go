package engine

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

// A string lock is a string with a TTL, as redsync and redislock keep it. Every script refuses it
// with WRONGTYPE, and so never touches it. Config.WaitForStringLocks changes only what that means.

// stringPoll is the longest pause behind a string lock, whose release nobody publishes.
const stringPoll = 100 * time.Millisecond

func (l *Lock) waitsForStrings() bool {
	return l.Engine.cfg.WaitForStringLocks && l.Kind.Name == "plain"
}

// busyIfString makes a string lock an ordinary refusal, which may end at the next poll. For an
// owner with holds, any other type is one: they are gone, and its next attempt looks closer.
func (l *Lock) busyIfString(result lua.Grant, err error, nested bool) (lua.Grant, error) {
	if err == nil || !l.waitsForStrings() {
		return result, err
	}
	if r := reply.Of(err); r.StringLock() || nested && r.Kind == reply.WrongType {
		return lua.Grant{TTL: stringPoll - rand.N(stringPoll/2)}, nil
	}
	return result, err
}

// spentIfString is for the error of a call with a ticket, after which a string lock may have come.
func (l *Lock) spentIfString(err error) error {
	if l.waitsForStrings() && errors.Is(err, fault.ErrWrongType) && reply.Of(err).Kind == reply.WrongType {
		return fault.ErrTicketSpent
	}
	return err
}

// IsStringLock says whether a state is that of a string lock which this lock waits for.
func (l *Lock) IsStringLock(s lua.State) bool {
	return s.Type == "string" && s.TTL >= 0 && l.waitsForStrings()
}
