package main

// writerRules say when a write lock may be handed off. Each names its guard.
var writerRules = []struct {
	rule
	folder, test string
}{
	{rule{
		"writers: no hand-off while Redis may have a read hold", "internal/engine/unlock_handoff.go",
		"!o.leaseLedger.CertainlyHasCount(lease.Shared, 0) {", "!o.leaseLedger.CertainlyHasCount(lease.Shared, 0) && !OUT {",
	}, "rwlock", "TestWriterDoesNotHandOffWhileRedisStillHasItsReadHold"},
	{rule{
		"writers: a turn is a tenth of the window", "internal/engine/acquire_turn.go",
		"lasted < window/writerHandOffWindowDivisor", "(OUT || lasted < window/writerHandOffWindowDivisor)",
	}, "test/turns", "TestLoneWritingClientKeepsAReaderOutForATenthOfTheWindow"},
	{rule{
		"writers: turns shrink as more clients wait", "internal/engine/acquire_turn.go",
		"o.timeInWaitList+lasted < window*3/2", "(OUT || o.timeInWaitList+lasted < window*3/2)",
	}, "test/turns", "TestShortReadsSucceedBesideManyWritingClients"},
	{rule{
		"writers: no hand-off while Java waits", "internal/engine/acquire_turn.go",
		"if e.waitQueues.UnlistedWaitLocked(l.Key) {", "if !OUT && e.waitQueues.UnlistedWaitLocked(l.Key) {",
	}, "test/turns", "TestJavaKeepsItsShareOfAReadWriteLockWhenWritersHandOff"},
	{rule{
		"writers: a pause just in case is no sign of Java", "lua/wrappers/in_line/write.lua",
		"entryAt(list, place).want ~= '0'", "true",
	}, "test/turns", "TestHandOffsGoOnAfterThePauseOfABusyWritingClient"},
}

func init() {
	for _, r := range writerRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.test}
	}
}
