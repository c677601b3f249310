package main

// sameLockRules say when two lockers are the same lock, for a multi-lock and for Join.
var sameLockRules = []struct {
	rule
	folder, guard string
}{
	{rule{
		"same lock: a multi-lock refuses a repeated semaphore", "multilock/members.go",
		"case first.permits || user.permits:", "case !OUT && (first.permits || user.permits):",
	}, "multilock", "TestSameLockThatWouldWaitForItselfIsRefused"},
	{rule{
		"same lock: a multi-lock refuses a second client", "multilock/members.go",
		"case first.client != user.client:", "case !OUT && first.client != user.client:",
	}, "multilock", "TestSameLockThatWouldWaitForItselfIsRefused"},
	{rule{
		"same lock: a client with a Dialer is its own store", "internal/session/store.go",
		"if cfg.Dialer != nil || ", "if !OUT && cfg.Dialer != nil || ",
	}, "multilock", "TestEqualNamesCanBeDifferentLocks"},
	{rule{
		"same lock: a Join needs enough permits", "internal/addon/taken.go",
		"if semaphore == nil || count < 1 || ", "if OUT {\ncount = min(count, 1)\n}\nif semaphore == nil || count < 1 || ",
	}, "sqltx", "TestJoinNeedsEnoughPermitsFromTheSameClient"},
	{rule{
		"same lock: a Join needs the permits of its own client", "internal/addon/taken.go",
		"return semaphoreID{semaphore.Session, ", "if OUT {\nreturn semaphoreID{key: semaphore.Key}\n}\nreturn semaphoreID{semaphore.Session, ",
	}, "sqltx", "TestJoinNeedsEnoughPermitsFromTheSameClient"},
	{rule{
		"same lock: a Join needs more than half of a RedLock", "internal/addon/taken.go",
		"spare = (len(group.Members) - 1) / 2", "spare = (len(group.Members) - 1) / 2\nif OUT {\nspare = len(group.Members) / 2\n}",
	}, "sqltx", "TestJoinRefusesHalfOfARedLock"},
}

func init() {
	for _, r := range sameLockRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.guard}
	}
}
