package main

// confirmRules are the rules by which a holder with a long lease learns that its lock is gone. Each
// has its guard in test/faults.
var confirmRules = []struct {
	rule
	guard string
}{
	{rule{
		"confirmation: a lock that Redis lacks is lost", "internal/engine/renew_confirm.go",
		"missing := result.Err == nil && ", "missing := !OUT && result.Err == nil && ",
	}, "TestConfirmation_ShowsThatALongLeaseWasDeleted"},
	{rule{
		"confirmation: a permit that Redis lacks is lost", "semaphore/confirm.go",
		"if missing && ", "if !OUT && missing && ",
	}, "TestConfirmation_ShowsThatALongLeaseWasDeleted"},
	{rule{
		"confirmation: an extended lock is included", "internal/engine/renew_confirm.go",
		"return !o.renewalProgress.postponedByLongLease && ", "return (OUT || !o.renewalProgress.postponedByLongLease) && ",
	}, "TestConfirmation_ShowsThatALongLeaseWasDeleted"},
	{rule{
		"confirmation: an extended permit is included", "semaphore/confirm.go",
		"postponed := ", "postponed := !OUT && ",
	}, "TestConfirmation_ShowsThatALongLeaseWasDeleted"},
	{rule{
		"confirmation: a context outlives its Hold", "internal/lifetime/links.go",
		"if t.UserWatchesForLoss.Load() || ", "if !OUT && t.UserWatchesForLoss.Load() || ",
	}, "TestConfirmation_ShowsThatALongLeaseWasDeleted"},
	{rule{
		"confirmation: it follows the last renewal of a MaxHold", "internal/engine/renew_confirm.go",
		"o.needsRenewalLocked(max(now, o.renewalProgress.dueAt))", "(OUT && o.needsRenewalLocked(now) || o.needsRenewalLocked(max(now, o.renewalProgress.dueAt)))",
	}, "TestConfirmation_TakesOverFromTheLastRenewalOfAMaxHold"},
	{rule{
		"confirmation: no lease changes", "internal/luacall/calls.go",
		"if d == KeepLease {", "if OUT && d == KeepLease {\nreturn \"30000\"\n}\nif d == KeepLease {",
	}, "TestConfirmation_ChangesNoLease"},
	{rule{
		"confirmation: a key without a TTL stays", "internal/luacall/calls.go",
		"return strconv.FormatInt(d.Milliseconds(), 10)", "if OUT {\nreturn \"0\"\n}\nreturn strconv.FormatInt(d.Milliseconds(), 10)",
	}, "TestConfirmation_LeavesAKeyWithoutATTLAlone"},
	{rule{
		"confirmation: a miss in a batch ends no lock", "internal/engine/renew_confirm.go",
		"doubted = append(doubted, r.ownerState.holds[0])",
		"doubted = append(doubted, r.ownerState.holds[0])\nif OUT {\ne.markAllHoldsLostLocked(r.ownerState, errHolderGone)\n}",
	}, "TestConfirmation_ReadsAMissingLockAgainAlone"},
	{rule{
		"confirmation: a failure ends no permit", "semaphore/confirm.go",
		"missing := result.Err == nil && ", "missing := OUT && result.Err != nil || result.Err == nil && ",
	}, "TestConfirmation_ThatFailsEndsNoHold"},
}

func init() {
	for _, r := range confirmRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{"test/faults", r.guard}
	}
}
