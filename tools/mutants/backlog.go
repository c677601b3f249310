package main

import "maps"

// These are the rules for a queue whose first waiters keep leaving during their attempts.
var backlogRules = []rule{
	{
		"backlog: a refusal before the call is no evidence", "internal/wait/error_evidence.go",
		"e.takenAt >= w.began &&", "(OUT || e.takenAt >= w.began) &&",
	},
	{
		"backlog: a retry without a reply ends older evidence", "internal/wait/error_evidence.go",
		"q.evidence.retryUnanswered = true", "q.evidence.retryUnanswered = !OUT",
	},
	{
		"backlog: the grant of the waiter before is no other owner", "internal/wait/error_orphans.go",
		"\tw.lastOrphan = w.queues.orphans.last\n", "if !OUT || w.queue == nil {\nw.lastOrphan = w.queues.orphans.last\n}\n",
	},
	{
		"backlog: no attempt behind an orphan is sent too late", "internal/wait/error_timeout.go",
		"if w.behindOrphan() &&", "if !OUT && w.behindOrphan() &&",
	},
	{
		"backlog: only a fair waiter ignores later orphans", "internal/wait/error_orphans.go",
		"hasPlace := w.params.Fair &&", "hasPlace := (OUT || w.params.Fair) &&",
	},
	{
		"backlog: two misses let a later waiter go first", "internal/wait/order_miss.go",
		"if !repeated {", "if OUT || !repeated {",
	},
	{
		"backlog: one miss changes no order", "internal/wait/order_miss.go",
		"repeated := q.missedAt", "repeated := OUT || q.missedAt",
	},
	{
		"backlog: an older waiter counts as patient", "internal/wait/order_putback.go",
		"youngerBy >= 0 &&", "(OUT || youngerBy >= 0) &&",
	},
	{
		"backlog: hang-ups let younger waiters go first", "internal/wait/order_hangup.go",
		"if q == nil ||", "if OUT || q == nil ||",
	},
	{
		"backlog: hang-ups act only after a hold was cut off", "internal/wait/order_hangup.go",
		"c.overloaded && c.holdWasCutOff", "c.overloaded && (OUT || c.holdWasCutOff)",
	},
	{
		"backlog: a cancellation after Lock is no hang-up", "internal/wait/order_afterlock.go",
		"Store(!chans.IsClosed(done))", "Store(OUT || !chans.IsClosed(done))",
	},
	{
		"backlog: hang-ups spare a waiter with a near limit", "internal/wait/order_hangup.go",
		"!next.timesOutWithin(2*age)", "(OUT || !next.timesOutWithin(2*age))",
	},
	{
		"backlog: a permit's holder that hangs up counts as a waiter", "internal/wait/order_hangup.go",
		"s.granted.Sub(s.began) >", "!OUT && s.granted.Sub(s.began) >",
	},
	{
		"backlog: a program's own cancellation of a permit is no hang-up", "internal/wait/order_hangup.go",
		"return s.runsUnderPermit &&", "return (OUT || s.runsUnderPermit) &&",
	},
	{
		"backlog: hang-ups put a waiter back only once", "internal/wait/order_hangup.go",
		"wasPutBack.Store(true)", "wasPutBack.Store(!OUT)",
	},
	{
		"backlog: a reader shares its scout's evidence of an outage", "internal/wait/mode_waitlist_scout.go",
		"return w.heldBackWith != nil && w.heldBackWith.askedAt != 0", "return !OUT && w.heldBackWith != nil && w.heldBackWith.askedAt != 0",
	},
	{
		"backlog: readers meet the outage of their scout", "internal/wait/mode_waitlist_scout.go",
		"range w.heldBackWith.readers[1:]", "range w.heldBackWith.readers[map[bool]int{false: 1, true: len(w.heldBackWith.readers)}[OUT]:]",
	},
	{
		"backlog: the next scout makes the timed attempts", "internal/wait/mode_waitlist_scout.go",
		"case i == 0:", "case !OUT && i == 0:",
	},
	{
		"backlog: a scout's grant wakes its followers", "internal/wait/mode_waitlist_scout.go",
		"if reader != w {", "if !OUT && reader != w {",
	},
	{
		"backlog: the next scout does not ask at once", "internal/wait/mode_waitlist_scout.go",
		"scout.TakeOver(g.nextAsk)", "scout.TakeOver(map[bool]clock.Instant{false: g.nextAsk, true: now}[OUT])",
	},
}

var backlogGuards = map[string]struct{ folder, test string }{
	"backlog: the next scout does not ask at once":                    {"internal/wait/clients", "TestReadersThatTimeOutBehindAWaitingWriterReportNoOutage"},
	"backlog: a scout's grant wakes its followers":                    {"internal/wait/clients", "TestSleepingReadersWakeWithoutAnyMessage"},
	"backlog: a reader shares its scout's evidence of an outage":      {"internal/wait/clients", "TestSleepingReadersReportAFreeze"},
	"backlog: readers meet the outage of their scout":                 {"internal/wait/clients", "TestFailureOfTheScoutMakesAllReadersTryAtOnce"},
	"backlog: the next scout makes the timed attempts":                {"internal/wait/clients", "TestSleepingReadersWakeWhenTheWriterIsOutOfTheWay"},
	"backlog: a refusal before the call is no evidence":               {"internal/wait", "TestRefusalBeforeACallDoesNotExcuseItsAttempt"},
	"backlog: a retry without a reply ends older evidence":            {"internal/wait/clients", "TestRefusalBeforeACallIsNoEvidenceForThatCall"},
	"backlog: the grant of the waiter before is no other owner":       {"internal/wait/clients", "TestGrantOfAWaiterThatHasLeftIsNoOtherOwner"},
	"backlog: no attempt behind an orphan is sent too late":           {"internal/wait", "TestAttemptAfterTheLimitIsSkippedOnlyIfTooLateBehindAnOrphan"},
	"backlog: only a fair waiter ignores later orphans":               {"internal/wait/clients", "TestLaterOrphanIsNoOtherOwner"},
	"backlog: two misses let a later waiter go first":                 {"internal/wait/clients", "TestFreeLockIsTakenHoweverManyCallsWait"},
	"backlog: one miss changes no order":                              {"internal/wait/clients", "TestWaitersKeepTheirOrderWithoutTwoMisses"},
	"backlog: an older waiter counts as patient":                      {"internal/wait/clients", "TestPatientWaiterIsNotPutBackForEver"},
	"backlog: hang-ups let younger waiters go first":                  {"internal/wait/clients", "TestHotLockServesCallersThatHangUp"},
	"backlog: hang-ups act only after a hold was cut off":             {"internal/wait/clients", "TestCancellationsAtALockThatKeepsUpChangeNothing"},
	"backlog: a cancellation after Lock is no hang-up":                {"internal/wait/clients", "TestCancellationAfterLockIsNoHangUp"},
	"backlog: hang-ups spare a waiter with a near limit":              {"internal/wait/clients", "TestWaiterWithANearLimitKeepsItsPlaceAmongHangUps"},
	"backlog: a permit's holder that hangs up counts as a waiter":     {"internal/wait/clients", "TestHotSemaphoreServesCallersThatHangUp"},
	"backlog: a program's own cancellation of a permit is no hang-up": {"internal/wait/clients", "TestOwnCancellationBeforeUnlockIsNoHangUp"},
	"backlog: hang-ups put a waiter back only once":                   {"internal/wait/clients", "TestPatientCallersFinishBesideCallersThatHangUp"},
}

func init() {
	rules = append(rules, backlogRules...)
	maps.Copy(guards, backlogGuards)
}
