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
}

var reentryGuards = map[string]struct{ folder, test string }{
	"re-entry: a re-entry keeps a fixed lease":   {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: its release keeps a fixed lease":  {"test/life", "TestReentriesKeepTheEndOfAFixedLease"},
	"re-entry: Extend sets a fixed lease":        {"test/life", "TestReentryKeepsTheLeaseOfExtend"},
	"re-entry: a release moves a chosen end":     {"test/life", "TestReentryKeepsTheEndThatASecondLeaseHasSet"},
	"re-entry: WithMaxHold replaces a lease":     {"test/life", "TestReentryWithItsOwnLeaseOrLimitReplacesTheLease"},
	"re-entry: a fixed lease ends with its hold": {"test/life", "TestFixedLeaseEndsWithItsHold"},
	"re-entry: held members come last":           {"multilock", "TestFailedCallDoesNotEnterAHeldMember"},
}

func init() {
	rules = append(rules, reentryRules...)
	maps.Copy(guards, reentryGuards)
}
