package main

// batchRules say how far a multi-lock may go when it tries several members at once.
var batchRules = []struct {
	rule
	folder, guard string
}{
	{rule{
		"batch: members behind a busy one are released", "multilock/batch.go",
		"case n > last && result.err == nil:", "case !OUT && n > last && result.err == nil:",
	}, "test/turns", "TestWaitingMultiLockHoldsNothingBehindTheBusyMember"},
	{rule{
		"batch: a silent first master blocks no later member", "multilock/batch.go",
		"if !opening || n == 0 ||", "if OUT || !opening || n == 0 ||",
	}, "multilock", "TestFrozenFirstMemberDoesNotBlockTheLaterOnes"},
	{rule{
		"batch: it ends at a contended member", "multilock/batch.go",
		"if !reenters && !lock.SeemsFree() {", "if !OUT && !reenters && !lock.SeemsFree() {",
	}, "test/turns", "TestMultiLocksThatWaitLeaveALaterMemberToTryLock"},
	{rule{
		"batch: none opens a call at an overloaded master", "multilock/batch.go",
		"|| !lock.ExpectsNoSendDelay() {", "|| !OUT && !lock.ExpectsNoSendDelay() {",
	}, "test/overload", "TestMultiLocksFinishMostOfWhatAnOverloadedServerCanServe"},
}

func init() {
	for _, r := range batchRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.guard}
	}
}
