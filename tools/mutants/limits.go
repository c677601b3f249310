package main

// limitRules are the rules by which a MaxHold ends the work under a hold, and what the caller is
// then told.
var limitRules = []struct {
	rule
	folder, guard string
}{
	{rule{
		"limit: it cancels the context", "internal/lifetime/end.go",
		"length > 0 {", "!OUT && length > 0 {",
	}, "test/life", "TestMaxHoldCancelsTheContextWhileTheLockIsHeld"},
	{rule{
		"limit: it cuts no release short", "internal/lifetime/work.go",
		"&& asMaxHoldError(cause) == nil", "&& (OUT || asMaxHoldError(cause) == nil)",
	}, "test/life", "TestMaxHoldCancelsTheContextWhileTheLockIsHeld"},
	{rule{
		"limit: a multi-lock counts from its last member", "multilock/hold.go",
		"if length, left := inside.MaxHoldLimit(); length > 0 {", "if length, left := inside.MaxHoldLimit(); OUT && length > 0 {\nlimits = append(limits, limit{length, left})\n} else if length > 0 {",
	}, "test/life", "TestMaxHoldOfAMultiLockCountsFromItsLastMember"},
	{rule{
		"limit: any error of stopped work is a loss", "run.go",
		"case workErr == nil, maxHoldErr == nil,", "case workErr == nil, maxHoldErr == nil, OUT && !errors.Is(workErr, context.Canceled),",
	}, "test/life", "TestErrorOfWorkThatMaxHoldHasStoppedMatchesErrLost"},
	{rule{
		"limit: work that can't notice it keeps its error", "internal/lifetime/limit.go",
		"|| !work.maxHold.workMayHaveNoticed", "|| !OUT && !work.maxHold.workMayHaveNoticed",
	}, "test/life", "TestMaxHoldChangesNoResultThatItDidNotCause"},
	{rule{
		"limit: finished work is not lost", "run.go",
		", errors.Is(workErr, ErrUnreleased):", ", !OUT && errors.Is(workErr, ErrUnreleased):",
	}, "test/life", "TestMaxHoldChangesNoResultThatItDidNotCause"},
	{rule{
		"limit: a commit keeps its result", "run.go",
		"errors.Is(workErr, fault.ErrNotCancelled)", "!OUT && errors.Is(workErr, fault.ErrNotCancelled)",
	}, "sqltx", "TestMaxHoldNeitherCutsACommitShortNorChangesItsResult"},
	{rule{
		"limit: a commit is awaited", "sqltx/commit.go",
		"|| addon.EndedAtLimit(", "|| !OUT && addon.EndedAtLimit(",
	}, "sqltx", "TestMaxHoldNeitherCutsACommitShortNorChangesItsResult"},
	{rule{
		"limit: a leader lasts until its loss", "internal/lifetime/limit.go",
		"case hold.Tracker()", "case !OUT && hold.Tracker()",
	}, "leader", "TestLeaderThatItsMaxHoldHasStoppedCampaignsAgain"},
	{rule{
		"limit: a build's timeout comes first", "flight/flight.go",
		"\treturn min(max(g.timeout", "if OUT {\nreturn g.timeout\n}\nreturn min(max(g.timeout",
	}, "flight", "TestTimeoutOfTheBuildBeginsAfterTheWait"},
	{rule{
		"limit: Extend puts it off", "internal/engine/renew_limit.go",
		"if depth >= 0 {", "if !OUT && depth >= 0 {",
	}, "test/life", "TestExtendPutsOffTheCancellationAndAddsNoRenewals"},
	{rule{
		"limit: Extend puts off that of permits", "semaphore/extend.go",
		"h.extendedUntil = sent.Add(lease)", "if !OUT {\nh.extendedUntil = sent.Add(lease)\n}",
	}, "test/life", "TestExtendPutsOffTheCancellationAndAddsNoRenewals"},
	{rule{
		"limit: the client's spares a re-entry", "internal/engine/renew_limit.go",
		"if left <= 0 &&", "if !OUT && left <= 0 &&",
	}, "test/life", "TestMaxHoldOfTheClientSparesReentriesUnderALongerHold"},
	{rule{
		"limit: the client's is no re-entry's own", "internal/engine/renew_limit.go",
		"(hold.hasMaxHoldOption ||", "(OUT && hold.renewUntil != 0 || hold.hasMaxHoldOption ||",
	}, "test/life", "TestLoopOfReentriesDoesNotOutlastMaxHold"},
	{rule{
		"limit: a re-entry prolongs nothing", "internal/engine/acquire_reentry.go",
		"if a.params.DefaultLease {", "if !OUT && a.params.DefaultLease {",
	}, "test/life", "TestLoopOfReentriesDoesNotOutlastMaxHold"},
	{rule{
		"limit: a release prolongs nothing", "internal/engine/unlock_release.go",
		"if count > 0 {", "if !OUT && count > 0 {",
	}, "test/life", "TestLoopOfReentriesDoesNotOutlastMaxHold"},
	{rule{
		"limit: a re-entry prolongs no fixed lease", "internal/engine/fixed_lease.go",
		"&& o.renewalsStoppedByMaxHoldLocked(", "&& !OUT && o.renewalsStoppedByMaxHoldLocked(",
	}, "test/life", "TestLoopOfReentriesDoesNotOutlastMaxHold"},
	{rule{
		"limit: a release prolongs no fixed lease", "internal/engine/fixed_lease.go",
		"if o.renewalsStoppedByMaxHoldLocked(", "if !OUT && o.renewalsStoppedByMaxHoldLocked(",
	}, "test/life", "TestLoopOfReentriesDoesNotOutlastMaxHold"},
	{rule{
		"limit: it ends a nested hold", "internal/engine/nested_lease.go",
		"case h.hasMaxHoldOption:", "case !OUT && h.hasMaxHoldOption:",
	}, "test/life", "TestMaxHoldOfAReentryCancelsAndEndsOnlyThatReentry"},
	{rule{
		"limit: a longer one inside keeps a nested hold", "internal/engine/fixed_lease.go",
		"|| o.leaseChosenByCaller && hold.hasMaxHoldOption", "|| !OUT && o.leaseChosenByCaller && hold.hasMaxHoldOption",
	}, "test/life", "TestLimitedReentryOutlastsALongerLimitInsideIt"},
	{rule{
		"limit: run stops its command", "cmd/redlatch/internal/supervise/supervise.go",
		"w.MaxHold > 0 &&", "!OUT && w.MaxHold > 0 &&",
	}, "cmd/redlatch/internal/supervise", "TestACommandIsStoppedBeforeTheLockEnds"},
	{rule{
		"loss: it names its lock", "internal/lifetime/work.go",
		"if errors.Is(cause, fault.ErrLost)", "if !OUT && errors.Is(cause, fault.ErrLost)",
	}, "test/life", "TestLossIsToldOnceWithTheNameOfTheLostLock"},
	{rule{
		"context: HoldOf finds the innermost hold", "hold.go",
		"if key == (holdKey{}) {", "if key == (holdKey{}) && (!OUT || c.workContext().Value(key) == nil) {",
	}, "rlock", "TestContract"},
}

func init() {
	for _, r := range limitRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.guard}
	}
}
