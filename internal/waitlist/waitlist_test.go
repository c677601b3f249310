package waitlist_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/lua"
)

const (
	ms   = time.Millisecond
	now  = clock.Instant(time.Minute)
	trip = 2 * ms
	ttl  = 30 * time.Second
)

// refused is the place of a waiter that has found the lock taken.
func refused(role lua.LineRole) *waitlist.Place {
	p := waitlist.NewPlace(lua.WantAll)
	p.Attempt(now, new(lua.LineTerms))
	p.Refused(now, trip, ttl, lua.LinePlace{Number: 7, Role: role})
	return &p
}

func TestOnlyTheFirstAsksAtOnceAfterARelease(t *testing.T) {
	for role, want := range map[lua.LineRole]clock.Instant{
		lua.AsksFirst: 0, lua.AsksSecond: now.Add(trip + waitlist.Grace/2), lua.AsksLater: now.Add(trip + waitlist.Grace),
	} {
		p := refused(role)
		p.Released(now)
		require.Equal(t, want, p.AttemptAt())
	}
}

func TestMessageOfTheLineEndsTheSilenceAndBringsTheNewTTL(t *testing.T) {
	p := refused(lua.AsksSecond)
	p.Released(now)
	p.Received(now, lua.LineNews{State: true, Role: lua.AsksFirst, TTL: time.Second})
	require.Equal(t, now.Add(time.Second+ms), p.AttemptAt())
	p.Released(now)
	require.Zero(t, p.AttemptAt(), "it is the first now")
}

func TestWaiterThatIsCalledAsksWhateverFollows(t *testing.T) {
	p := refused(lua.AsksLater)
	p.Received(now, lua.LineNews{Called: true, Role: lua.AsksLater})
	p.Received(now, lua.LineNews{State: true, Role: lua.AsksLater, TTL: ttl})
	require.Zero(t, p.AttemptAt())
}

func TestReleaseThatOvertakesTheAnswerIsNotLost(t *testing.T) {
	p := refused(lua.AsksLater)
	p.Attempt(now, new(lua.LineTerms))
	p.Released(now)
	p.Refused(now, trip, ttl, lua.LinePlace{Role: lua.AsksFirst})
	require.Zero(t, p.AttemptAt())
}

func TestSparePermitsThatOvertakeTheAnswerAreNotLost(t *testing.T) {
	p := refused(lua.AsksLater)
	p.Attempt(now, new(lua.LineTerms))
	p.Released(now)
	p.Received(now, lua.LineNews{State: true, Role: lua.AsksLater, Spare: lua.WantAll, TTL: -ms})
	p.Refused(now, trip, -ms, lua.LinePlace{Number: 7, Role: lua.AsksLater})
	require.Equal(t, now.Add(trip+waitlist.Grace), p.AttemptAt())
}

func TestWaiterThatIsHeldBackAsksWhenItWasTold(t *testing.T) {
	p := refused(lua.AsksLater)
	p.Received(now, lua.LineNews{State: true, Role: lua.AsksLater, Spare: lua.WantAll, TTL: ttl})
	require.True(t, p.HeldBack())
	require.Equal(t, now.Add(trip+waitlist.Grace), p.AttemptAt(), "it must find out for how long")
	p.Attempt(now, new(lua.LineTerms))
	p.Refused(now, trip, 0, lua.LinePlace{Role: lua.AsksLater, HeldBack: time.Second})
	p.Received(now, lua.LineNews{State: true, Role: lua.AsksLater, Spare: lua.WantAll, TTL: ttl})
	require.Equal(t, now.Add(time.Second), p.AttemptAt())
}

func TestWaiterWhoseEntryIsLostAsksAgain(t *testing.T) {
	for first, asks := range map[int64]bool{6: false, 7: false, 8: true} {
		p := refused(lua.AsksLater)
		p.Received(now, lua.LineNews{State: true, Role: lua.AsksLater, TTL: ttl, First: first})
		require.Equal(t, asks, p.AttemptAt() == 0)
	}
}

func TestNumberLastsUntilAGrant(t *testing.T) {
	p, terms := refused(lua.AsksLater), new(lua.LineTerms)
	p.Attempt(now, terms)
	require.EqualValues(t, 7, terms.Number)
	p.Granted()
	p.Attempt(now, terms)
	require.Zero(t, terms.Number)
}

func TestOnlyTheAttemptRightAfterATurnEndsIt(t *testing.T) {
	var turns waitlist.Turns
	ask := func(name string, at clock.Instant) (terms lua.LineTerms) {
		turns.Attempt(name, at, &terms)
		return terms
	}
	turns.End("a", waitlist.Side{}, now, 50*ms, 1)
	require.Zero(t, ask("b", now))
	require.Equal(t, lua.LineTerms{Turn: 50 * ms, AfterTurn: true, Counts: true}, ask("a", now))
	require.Equal(t, lua.LineTerms{Turn: 50 * ms}, ask("a", now))
	turns.End("a", waitlist.Side{}, now, 50*ms, 1)
	require.Equal(t, lua.LineTerms{Turn: 50 * ms}, ask("a", now.Add(time.Second)))
}

func TestOnlyABusyClientPausesForUncountedWaiters(t *testing.T) {
	for pause, want := range map[time.Duration]int{0: 3, 2 * waitlist.Grace: 0} {
		var turns waitlist.Turns
		blind := 0
		for at := now; at < now.Add(3500*ms); at = at.Add(5*ms + pause) {
			var terms lua.LineTerms
			turns.End("a", waitlist.Side{}, at, 5*ms, 0)
			turns.Attempt("a", at.Add(pause), &terms)
			if terms.Blind {
				blind++
			}
		}
		require.Equal(t, want, blind)
	}
}
