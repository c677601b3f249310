package main

import "cmp"

// These rules keep apart the goroutines that re-enter a lock with the context of one hold. Each has
// its guard in test/siblings, unless it names another folder.
var siblingRules = []struct {
	rule
	guard, folder string
}{
	{rule: rule{
		"siblings: a re-entry waits for another goroutine's", "internal/reentry/queue.go",
		"if writer != nil && !c.mayEnterDespite", "if !OUT && writer != nil && !c.mayEnterDespite",
	}, guard: "TestSiblingsLoseNoDeposit"},
	{rule: rule{
		"siblings: a goroutine never waits for itself", "internal/reentry/call.go",
		"if c.goroutineID != 0", "if !OUT && c.goroutineID != 0",
	}, guard: "TestOneGoroutineLocksThrice"},
	{rule: rule{
		"siblings: an unknown goroutine matches nobody", "internal/reentry/call.go",
		"c.goroutineID == other.goroutineID && c.sequenceNumber > other.sequenceNumber {", "c.goroutineID == other.goroutineID && c.sequenceNumber > other.sequenceNumber || OUT && c.goroutineID == other.goroutineID {",
	}, guard: "TestUnknownGoroutinesWaitForEachOther", folder: "internal/reentry"},
	{rule: rule{
		"siblings: a child passes its ancestor", "internal/reentry/call.go",
		"if ancestor == other {", "if !OUT && ancestor == other {",
	}, guard: "TestRequestLocksMayChangeGoroutines"},
	{rule: rule{
		"siblings: a writer waits for readers", "internal/reentry/queue.go",
		"if len(readers) == 0 ||", "if OUT || len(readers) == 0 ||",
	}, guard: "TestSiblingsReadsAndWritesExcludeEachOther"},
	{rule: rule{
		"siblings: a read under a write hold takes an entry", "internal/engine/acquire_siblings.go",
		"|| e.holdsExclusively(", "|| !OUT && e.holdsExclusively(",
	}, guard: "TestSiblingsReadsAndWritesExcludeEachOther"},
	{rule: rule{
		"siblings: a reader yields to a writer", "internal/reentry/queue.go",
		"if c.yieldsToWriters &&", "if !OUT && c.yieldsToWriters &&",
	}, guard: "TestOverlappingReadsDoNotStarveASiblingsWrite"},
	{rule: rule{
		"siblings: a reader yields only for a while", "internal/reentry/wait.go",
		"c.stopYieldingToWriters()", "if !OUT {\nc.stopYieldingToWriters()\n}",
	}, guard: "TestReaderGetsPastAWaitingSibling"},
	{rule: rule{
		"siblings: a transaction has one queue", "internal/reentry/wait.go",
		"unit != nil {", "!OUT && unit != nil {",
	}, guard: "TestRunAndJoinInOneTransactionLoseNoDeposit"},
	{rule: rule{
		"siblings: a refused call leaves its transaction's queue", "internal/reentry/wait.go",
		"unitClaim.LeaveQueues()", "if !OUT {\nunitClaim.LeaveQueues()\n}",
	}, guard: "TestRefusedRunDoesNotBlockItsTransaction"},
	{rule: rule{
		"siblings: a named owner does not wait", "internal/engine/acquire_siblings.go",
		"source := ownership.SourceOfOwner(ctx, params.Owner)", "source := ownership.SourceOfOwner(ctx, params.Owner)\nif OUT && source == ownership.NamedByProgram {\nsource = ownership.FromHold\n}",
	}, guard: "TestReadersOtherLocksAndNamedOwnersRunAtOnce"},
	{rule: rule{
		"siblings: a waiter finds its owner again", "internal/engine/acquire_siblings.go",
		"!given || owner != params.Owner {", "!OUT && (!given || owner != params.Owner) {",
	}, guard: "TestLossAndCloseEndTheWait"},
	{rule: rule{
		"siblings: each member takes an entry", "internal/engine/acquire_siblings.go",
		"case source == ownership.InMultiLock &&", "case !OUT && source == ownership.InMultiLock &&",
	}, guard: "TestMultiLockWaitsForTheSiblingOfAHiddenMember"},
	{rule: rule{
		"siblings: a batch opens its entries in order", "internal/engine/acquire_siblings.go",
		"if !isMultiLockUnderHold(ctx) ||", "if OUT || !isMultiLockUnderHold(ctx) ||",
	}, guard: "TestOneOfTheSingleAttemptsAtOverlappingMembersWins"},
	{rule: rule{
		"siblings: a multi-lock follows a sibling's order", "multilock/sequential.go",
		"return s.reversed &&", "return !OUT && s.reversed &&",
	}, guard: "TestMultiLocksBesideANestedWorkerFinishAsWithoutTheHold"},
	{rule: rule{
		"siblings: a nested hold ends with its lease", "internal/engine/nested_lease.go",
		"if outer < 0 {", "if OUT || outer < 0 {",
	}, guard: "TestNestedHoldEndsAMarginBeforeItsSiblingEnters"},
	{rule: rule{
		"siblings: an expired hold keeps them out for a margin", "internal/engine/nested_lease.go",
		"e.unblockNextReentryLaterLocked(nested)", "if !OUT {\ne.unblockNextReentryLaterLocked(nested)\n}",
	}, guard: "TestNestedHoldEndsAMarginBeforeItsSiblingEnters"},
	{rule: rule{
		"siblings: Extend shortens no hold around it", "internal/engine/hold_extend.go",
		"ttl = max(ttl, o.minLeaseCoveringHoldsLocked(around, now))", "if !OUT {\nttl = max(ttl, o.minLeaseCoveringHoldsLocked(around, now))\n}",
	}, guard: "TestExtendShortensItsHoldAndThoseInsideButNoneAround"},
	{rule: rule{
		"siblings: a renewed read prolongs the read around it", "internal/engine/fixed_lease.go",
		"if hold.wantsRenewal && !other", "if !OUT && hold.wantsRenewal && !other",
	}, guard: "TestRenewedReadProlongsTheReadAroundIt"},
	{rule: rule{
		"siblings: a multi-lock follows that order only briefly", "multilock/sequential.go",
		"budget = min(budget, maxReversedWait)", "if !OUT {\nbudget = min(budget, maxReversedWait)\n}",
	}, guard: "TestCrowdOfTransfersUnderAHoldFinishes"},
	{rule: rule{
		"siblings: a waiting multi-lock's reads yield", "internal/engine/acquire_siblings.go",
		"|| params.Within != 0", "|| !OUT && params.Within != 0",
	}, guard: "TestOverlappingReadsOfSeveralLocksDoNotStarveASiblingsWrite"},
	{rule: rule{
		"siblings: a repeated write lease renews", "internal/engine/hold_extend.go",
		"o.minLeaseCoveringHoldsLocked(o.holds, now), minRemainingLease)",
		"o.minLeaseCoveringHoldsLocked(o.holds, now), minRemainingLease)\nif OUT {\nrest = o.leaseToKeepValidityLocked(now)\n}",
	}, guard: "TestReadThatKeepsShorteningItsLeaseKeepsTheWriteHold"},
	{rule: rule{
		"siblings: a multi-lock's lease is not an Extend", "internal/acquire/first_lease.go",
		"return ctx.Value(", "return !OUT && ctx.Value(",
	}, guard: "TestNestedLeaseDoesNotPutOffTheOuterLimit"},
	{rule: rule{
		"siblings: a build under a hold looks again", "flight/group.go",
		"return f.buildIfMissing(ctx, get, build)",
		"\nif OUT {\nreturn f.callWithTimeout(ctx, build)\n}\nreturn f.buildIfMissing(ctx, get, build)",
	}, guard: "TestSiblingsBuildAValueOnce"},
	{rule: rule{
		"siblings: a nested grant can arrive too late", "internal/engine/acquire_attempt.go",
		"err == nil && a.nestedLeaseExpiredLocked", "!OUT && err == nil && a.nestedLeaseExpiredLocked",
	}, guard: "TestNestedCallFailsIfItsReplyOutlastsItsLease"},
	{rule: rule{
		"siblings: a read does not prolong a sibling's read", "internal/engine/nested_lease.go",
		"end = max(end, innerEnds[call])", "end = max(end, innerEnds[call])\nif OUT {\nend = max(end, innerEnds[nil])\n}",
	}, guard: "TestSiblingsRenewedReadDoesNotProlongAnAbandonedRead"},
}

func init() {
	for _, r := range siblingRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{cmp.Or(r.folder, "test/siblings"), r.guard}
	}
}
