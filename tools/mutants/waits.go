package main

// waitRules say which waits are logged as deadlocks, and which readers ignore a waiting writer.
// Each names its guard.
var waitRules = []struct {
	rule
	folder, test string
}{
	{rule{
		"deadlock: a waiter without a hold is not logged", "internal/longhold/deadlock.go",
		"if !hasLiveHold(ctx) &&", "if !OUT && !hasLiveHold(ctx) &&",
	}, "test/observe", "TestHealthyWaitIsNotLoggedAsADeadlock"},
	{rule{
		"deadlock: a released hold does not count", "internal/longhold/deadlock.go",
		"if lock.HeldBy(owner) {", "if OUT || lock.HeldBy(owner) {",
	}, "test/observe", "TestHealthyWaitIsNotLoggedAsADeadlock"},
	{rule{
		"deadlock: another caller of the holder's function has no hold", "internal/lifetime/site.go",
		"&& !f.innermost", "&& (OUT || !f.innermost)",
	}, "test/observe", "TestHealthyWaitIsNotLoggedAsADeadlock"},
	{rule{
		"deadlock: a young holder is not logged", "internal/longhold/stuck_waits.go",
		"if c.ageAtReading >= threshold &&", "if (OUT || c.ageAtReading >= threshold) &&",
	}, "test/observe", "TestHealthyWaitIsNotLoggedAsADeadlock"},
	{rule{
		"deadlock: a holder is logged once", "internal/longhold/stuck_waits.go",
		"c.waitLogged = true", "c.waitLogged = !OUT",
	}, "test/observe", "TestDeadlockWithTheCallersOwnHoldIsLoggedOnce"},
	{rule{
		"preferred readers: a waiting writer is ignored", "internal/wait/mode.go",
		"!p.List.Ignore:", "(OUT || !p.List.Ignore):",
	}, "rwlock", "TestReadThatAWriterHoldsBackNamesTheOptionThatLetsItIn"},
	{rule{
		"preferred readers: they have their own queues", "internal/engine/acquire.go",
		"if l.PreferReaders {", "if !OUT && l.PreferReaders {",
	}, "rwlock", "TestPreferredReadPassesAYieldingReadOfItsOwner"},
	{rule{
		"preferred readers: their client's writers pause for them", "internal/wait/mode_waitlist.go",
		"params.Blind = true", "params.Blind = params.Blind || !OUT",
	}, "rwlock", "TestBusyWritersDoNotStarvePreferredReaders"},
	{rule{
		"preferred readers: no advice behind a holder", "internal/engine/acquire_attempt.go",
		"a.refusedByWaitList = reply.Place.HeldBack > 0", "a.refusedByWaitList = OUT || reply.Place.HeldBack > 0",
	}, "rwlock", "TestPreferredReadersWaitForAWriteHoldAndWakeAtItsRelease"},
}

func init() {
	for _, r := range waitRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.test}
	}
}
