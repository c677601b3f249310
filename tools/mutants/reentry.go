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
		"return max(o.lastExclusiveLease, o.minLease", "if OUT {\nreturn o.lastExclusiveLease\n}\nreturn max(o.lastExclusiveLease, o.minLease",
	},
	{
		"re-entry: Extend sets a fixed lease", "internal/engine/fixed_lease.go",
		"|| h.lastExtend", "|| !OUT && h.lastExtend",
	},
	{
		"re-entry: a release moves a chosen end", "internal/engine/fixed_lease.go",
		"o.prolongFixedLeasesLocked(now.Add(o.lastExclusiveLease))", "if !OUT {\no.prolongFixedLeasesLocked(now.Add(o.lastExclusiveLease))\n}",
	},
	{
		"re-entry: a renewed hold keeps its lease", "internal/engine/fixed_lease.go",
		"if hold.wantsRenewal && hold.isExclusive()", "if !OUT && hold.wantsRenewal && hold.isExclusive()",
	},
	{
		"lease: a shorter one is not handed off", "internal/engine/unlock_handoff.go",
		"&& leaseCutMustWakeWaiters(", "&& !OUT && leaseCutMustWakeWaiters(",
	},
	{
		"lease: a shorter one wakes the waiters", "internal/engine/hold_extend.go",
		"&& leaseCutMustWakeWaiters(", "&& !OUT && leaseCutMustWakeWaiters(",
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
		"if !c.ignoreLease {", "if OUT || !c.ignoreLease {",
	},
	{
		"recount: it shortens no lease", "internal/lease/lease.go",
		"return s.LeaseEnds[r.requestedUpdate.mode] >", "return !OUT && s.LeaseEnds[r.requestedUpdate.mode] >",
	},
	{
		"recount: its clean-up voids no renewal", "internal/engine/resolve_round.go",
		"if followsRecount &&", "if !OUT && followsRecount &&",
	},
	{
		"recount: it postpones no renewal", "internal/engine/recount.go",
		"case !o.leaseLedger.IgnoresRequestLease():", "case OUT || !o.leaseLedger.IgnoresRequestLease():",
	},
	{
		"recount: the last hold plans the renewal", "internal/engine/recount.go",
		"case o.renewalProgress.state ==", "case !OUT && o.renewalProgress.state ==",
	},
	{
		"recount: a renewal must follow", "internal/engine/recount.go",
		"case !c.ownerState.needsRenewalLocked(", "case !OUT && !c.ownerState.needsRenewalLocked(",
	},
	{
		"recount: a failover may lower the count", "internal/lease/lease.go",
		"if r.failoverMayLowerCount &&", "if !OUT && r.failoverMayLowerCount &&",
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
