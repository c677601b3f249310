package main

import "maps"

// These are the rules for the lease of a lock that its owner enters again.
var reentryRules = []rule{
	{
		"re-entry: a re-entry keeps a fixed lease", "internal/engine/acquire_reentry.go",
		"if a.params.DefaultLease &&", "if !OUT && a.params.DefaultLease &&",
	},
	{
		"re-entry: its release keeps a fixed lease", "internal/engine/fixed_lease.go",
		"if o.leaseChosen {", "if OUT || o.leaseChosen {",
	},
	{
		"re-entry: Extend sets a fixed lease", "internal/engine/fixed_lease.go",
		"|| h.extended", "|| !OUT && h.extended",
	},
	{
		"re-entry: a release moves a chosen end", "internal/engine/fixed_lease.go",
		"if o.leaseChosen &&", "if !OUT && o.leaseChosen &&",
	},
	{
		"re-entry: WithMaxHold replaces a lease", "internal/engine/lock.go",
		"&& params.MaxHold == 0", "&& (OUT || params.MaxHold == 0)",
	},
	{
		"re-entry: a fixed lease ends with its hold", "internal/engine/fixed_lease.go",
		"if !slices.ContainsFunc(", "if !OUT && !slices.ContainsFunc(",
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
		"case !c.ownerState.watchedLocked(", "case !OUT && !c.ownerState.watchedLocked(",
	},
	{
		"recount: a failover may lower the count", "internal/lease/lease.go",
		"if r.countInDoubt &&", "if !OUT && r.countInDoubt &&",
	},
}

var reentryGuards = map[string]struct{ folder, test string }{
	"re-entry: a re-entry keeps a fixed lease":   {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: its release keeps a fixed lease":  {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: Extend sets a fixed lease":        {"test/life", "TestReentryKeepsTheLeaseOfExtend"},
	"re-entry: a release moves a chosen end":     {"test/life", "TestReentryKeepsTheEndThatASecondLeaseHasSet"},
	"re-entry: WithMaxHold replaces a lease":     {"test/life", "TestReentryWithItsOwnLeaseOrLimitReplacesTheLease"},
	"re-entry: a fixed lease ends with its hold": {"test/life", "TestFixedLeaseEndsWithItsHold"},
	"re-entry: held members come last":           {"multilock", "TestFailedCallDoesNotEnterAHeldMember"},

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
