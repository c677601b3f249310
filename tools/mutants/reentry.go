package main

import "maps"

// These are the rules for the lease of a lock that its owner enters again.
var reentryRules = []rule{
	{
		"re-entry: a re-entry keeps a fixed lease", "internal/engine/acquire_reentry.go",
		"if kind.Mode == lease.Exclusive {", "if !OUT && kind.Mode == lease.Exclusive {",
	},
	{
		"re-entry: its release keeps a fixed lease", "internal/engine/fixed_lease.go",
		"return max(o.lease, o.least", "if OUT {\nreturn o.lease\n}\nreturn max(o.lease, o.least",
	},
	{
		"re-entry: Extend sets a fixed lease", "internal/engine/fixed_lease.go",
		"|| h.extended", "|| !OUT && h.extended",
	},
	{
		"re-entry: a release moves a chosen end", "internal/engine/fixed_lease.go",
		"o.prolongLocked(now.Add(o.lease))", "if !OUT {\no.prolongLocked(now.Add(o.lease))\n}",
	},
	{
		"re-entry: a renewed hold keeps its lease", "internal/engine/fixed_lease.go",
		"if hold.wantsRenewal && hold.isExclusive()", "if !OUT && hold.wantsRenewal && hold.isExclusive()",
	},
	{
		"lease: a shorter one is not handed off", "internal/engine/unlock_handoff.go",
		"&& needsAlert(", "&& !OUT && needsAlert(",
	},
	{
		"lease: a shorter one wakes the waiters", "internal/engine/hold_extend.go",
		"&& needsAlert(", "&& !OUT && needsAlert(",
	},
	{
		"lease: Extend shortens both sides", "internal/engine/hold_extend.go",
		"if h.mode() == lease.Shared &&", "if !OUT && h.mode() == lease.Shared &&",
	},
	{
		"re-entry: held members come last", "internal/ref/locker.go",
		"return named && ", "return !OUT && named && ",
	},
	{
		"recount: it prolongs no trust", "internal/lease/lease.go",
		"if !c.onlyCounts {", "if OUT || !c.onlyCounts {",
	},
	{
		"recount: it shortens no lease", "internal/lease/lease.go",
		"return s.Ends[r.request.mode] >", "return !OUT && s.Ends[r.request.mode] >",
	},
	{
		"recount: its clean-up voids no renewal", "internal/engine/resolve_round.go",
		"if followsRecount &&", "if !OUT && followsRecount &&",
	},
	{
		"recount: it postpones no renewal", "internal/engine/recount.go",
		"case !o.ledger.OnlyCounted():", "case OUT || !o.ledger.OnlyCounted():",
	},
	{
		"recount: the last hold plans the renewal", "internal/engine/recount.go",
		"case o.renewal.state ==", "case !OUT && o.renewal.state ==",
	},
	{
		"recount: a renewal must follow", "internal/engine/recount.go",
		"case !c.ownerState.needsRenewalLocked(", "case !OUT && !c.ownerState.needsRenewalLocked(",
	},
	{
		"recount: a failover may lower the count", "internal/lease/lease.go",
		"if r.countInDoubt &&", "if !OUT && r.countInDoubt &&",
	},
}

var reentryGuards = map[string]struct{ folder, test string }{
	"re-entry: a re-entry keeps a fixed lease":  {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: its release keeps a fixed lease": {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: Extend sets a fixed lease":       {"test/life", "TestReentryKeepsTheLeaseOfExtend"},
	"re-entry: a release moves a chosen end":    {"test/life", "TestReentryKeepsTheEndThatASecondLeaseHasSet"},
	"re-entry: a renewed hold keeps its lease":  {"test/life", "TestReentryWithItsOwnLeaseOrLimitKeepsTheLeaseAroundIt"},
	"re-entry: held members come last":          {"multilock", "TestFailedSingleAttemptDoesNotProlongAHeldMember"},

	"lease: a shorter one is not handed off": {"test/life", "TestOnlyAMuchShorterLeaseOfTheNextHolderTakesARelease"},
	"lease: a shorter one wakes the waiters": {"test/life", "TestOnlyAnExtendThatShortensWakesTheWaiters"},
	"lease: Extend shortens both sides":      {"test/life", "TestExtendLeavesTheLongerLeaseOfBothSides"},

	"recount: it prolongs no trust":            {"test/failover", "TestNestedCallNeitherWaitsForASilentReplicaNorProlongsTheTrust"},
	"recount: it shortens no lease":            {"test/failover", "TestNestedCallThatShortensTheLeaseShortensTheTrust"},
	"recount: its clean-up voids no renewal":   {"test/failover", "TestLoopOfNestedCallsThatGiveUpKeepsItsHold"},
	"recount: it postpones no renewal":         {"test/failover", "TestLoopOfNestedCallsKeepsItsHold"},
	"recount: the last hold plans the renewal": {"test/failover", "TestChainOfHoldsOfOneOwnerKeepsItsLockAndToken"},
	"recount: a renewal must follow":           {"test/failover", "TestNestedCallThatReliesOnMoreThanItsCountWaitsForTheReplica"},
	"recount: a failover may lower the count":  {"test/failover", "TestFailoverThatLosesNestedStepsLeavesOneOwnerAndThenAFreeLock"},
}

func init() {
	rules = append(rules, reentryRules...)
	maps.Copy(guards, reentryGuards)
}
