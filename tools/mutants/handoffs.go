package main

const verifyFile = "internal/engine/unlock_verify.go"

// These are the rules by which Unlock verifies a local hand-off.
var handOffRules = []struct {
	rule
	folder, guard string
}{
	{rule{
		"hand-off: Unlock verifies it", "internal/engine/unlock.go",
		"return u.verifyLocalHandOffInRedis()", "if OUT {\nreturn unlockResult{unlockStage: unlockDone}\n}\nreturn u.verifyLocalHandOffInRedis()",
	}, "test/faults", "TestHandOffOfALostLockFailsBothHoldersWithinARoundTrip"},
	{rule{
		"hand-off: a missing owner ends the next hold", verifyFile,
		"o.lock.Engine.markAllHoldsLostLocked(o, cause)", "if !OUT {\no.lock.Engine.markAllHoldsLostLocked(o, cause)\n}",
	}, "test/faults", "TestHandOffOfALostLockFailsBothHoldersWithinARoundTrip"},
	{rule{
		"hand-off: a later release explains a missing owner", verifyFile,
		"o.leaseLedger.MayHaveCount(lease.Exclusive, 0)", "!OUT && o.leaseLedger.MayHaveCount(lease.Exclusive, 0)",
	}, "test/faults", "TestReleaseThatOvertakesTheReadIsNoLoss"},
	{rule{
		"hand-off: the read waits for the reply to a later release", verifyFile,
		"\tif err := o.takeRequestLockRelocking(&u.requestCtx); err != nil {\n\t\treturn err\n\t}\n\tdefer o.releaseRequestLockLocked()",
		"if !OUT {\nif err := o.takeRequestLockRelocking(&u.requestCtx); err != nil {\nreturn err\n}\ndefer o.releaseRequestLockLocked()\n}",
	}, "test/faults", "TestReleaseThatOvertakesTheReadIsNoLoss"},
	{rule{
		"hand-off: a loss that a later release finds counts", verifyFile,
		"case u.lockLostDuringCallLocked():", "case u.lockLostDuringCallLocked() && !(OUT && u.ownerState.leaseLedger.CertainlyHasCount(lease.Exclusive, 0)):",
	}, "test/faults", "TestReleaseThatOvertakesTheReadHidesNoLoss"},
	{rule{
		"hand-off: a late read does not end the owner's next hold", verifyFile,
		"if o.firstHoldRequestCount !=", "if !OUT && o.firstHoldRequestCount !=",
	}, "test/faults", "TestLateReadDoesNotEndTheOwnersNextHold"},
	{rule{
		"hand-off: the owner's next hold hides no loss", "internal/engine/loss.go",
		"o.unlocksVerifyingHandOff > 0", "!OUT && o.unlocksVerifyingHandOff > 0",
	}, "test/faults", "TestOwnersNextHoldHidesNoLoss"},
	{rule{
		"hand-off: the client's own forced release counts", "internal/engine/unlock_force.go",
		"why = errReleasedByForce", "why = errReleasedByForce\nif OUT {\nwhy = fault.Without(why, errHolderGone)\n}",
	}, "test/faults", "TestOwnersNextHoldHidesNoLoss"},
	{rule{
		"hand-off: the expiry of the next hold is no loss", "internal/engine/loss.go",
		"errors.Is(why, errHolderGone)", "(OUT || errors.Is(why, errHolderGone))",
	}, "test/faults", "TestExpiryOfTheNextHoldIsNoLossOfTheFirst"},
	{rule{
		"hand-off: silence is no loss", verifyFile,
		"if err == nil && l.Kind.Count(", "if (OUT || err == nil) && l.Kind.Count(",
	}, "test/faults", "TestFrozenServerLeavesAHandOffUnconfirmedButNotLost"},
	{rule{
		"hand-off: silence is no success", verifyFile,
		"case err != nil:", "case err != nil && !OUT:",
	}, "test/faults", "TestFrozenServerLeavesAHandOffUnconfirmedButNotLost"},
	{rule{
		"hand-off: a failed read is repeated", verifyFile,
		"reqerr.Retryable,", "func(err error) bool { return !OUT && reqerr.Retryable(err) },",
	}, "test/faults", "TestBriefTroubleAfterAHandOffFailsNeitherHolder"},
	{rule{
		"hand-off: the watchdog checks in case the read gets no reply", "internal/engine/unlock_handoff.go",
		"e.planFirstLossCheckLocked(o)", "if !OUT {\ne.planFirstLossCheckLocked(o)\n}",
	}, "test/faults", "TestNextHolderNoticesALossSoonIfTheReadGetsNoReply"},
	{rule{
		"hand-off: the last waiter gets a script", "internal/engine/unlock_handoff.go",
		"first == final {", "first == final && !OUT {",
	}, "test/turns", "TestBusyLockKeepsItsRateWhileRedisVerifiesHandOffs"},
	{rule{
		"hand-off: a read does not hold up the next hand-off", "internal/engine/unlock_handoff.go",
		"o.refCount-o.unlocksVerifyingHandOff > 1", "o.refCount-o.unlocksVerifyingHandOff > 1 || OUT && o.refCount > 1",
	}, "test/turns", "TestBusyLockKeepsItsRateWhileRedisVerifiesHandOffs"},
}

func init() {
	for _, r := range handOffRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.guard}
	}
}
